"""matplotlib for SVG files, with its list of fonts in onceproof's cache and not in the user's home.

Import this module only when something is drawn: it takes a second.
"""

import os

from onceproof.harness.base import paths

# The fonts are listed during the import, by fontconfig, which has a cache too.
_unset = [name for name in ("MPLCONFIGDIR", "XDG_CACHE_HOME") if name not in os.environ]
os.environ.update(dict.fromkeys(_unset, str(paths.home() / "matplotlib")))
try:
    import matplotlib

    matplotlib.use("svg")
    from matplotlib import pyplot
    from matplotlib.axes import Axes
finally:
    for _name in _unset:
        del os.environ[_name]

__all__ = ["Axes", "pyplot"]
