"""What onceproof's own JVMs take of the options in the user's environment, such as `JAVA_TOOL_OPTIONS`.

Trust stores, proxies and Kerberos are set by properties, which are passed on. Any other option may conflict with one of
ours: a JVM that is given two garbage collectors ends its process. Applications get the variables as they are.
"""

import gc
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager

# The size of the stack limits the main thread too, where Python's parsers count on the usual 8 MB.
BESIDE_PYTHON = ("-Xss8m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xrs")
_VARIABLES = ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")
_OPTION = re.compile(r"""(?:[^\s"']|"[^"]*"|'[^']*')+""")
_PROPERTY = re.compile(r"""["']?-D(?!spark\.|user\.(?:timezone|language|country)|file\.encoding|java\.io\.tmpdir)""")


def only_properties() -> dict[str, str]:
    """Return the variables for a JVM of our own."""
    variables = dict(os.environ)
    for name in _VARIABLES:
        if properties := [each for each in _OPTION.findall(variables.pop(name, "")) if _PROPERTY.match(each)]:
            variables[name] = " ".join(properties)
    return variables


@contextmanager
def in_this_process() -> Iterator[None]:
    """Have `only_properties` in the environment while a JVM starts in this process.

    JPype's hook on Python's garbage collector is removed afterwards. It calls mallinfo at every collection, which walks
    the whole heap, and so makes a large process many times slower. The JVM still collects when its own heap is full.
    """
    given, own = {name: os.environ[name] for name in _VARIABLES if name in os.environ}, only_properties()
    for name in given:
        del os.environ[name]
    os.environ.update({name: own[name] for name in given if name in own})
    try:
        yield
    finally:
        os.environ.update(given)
        gc.callbacks[:] = [each for each in gc.callbacks if getattr(each, "__module__", "") != "_jpype"]
