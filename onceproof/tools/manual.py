"""Write the generated pages of the manual: the reference, and the catalogue.

    python -m onceproof.tools.manual docs

The catalogue keeps the measurements that its page has. `onceproof list --page FILE --runs FOLDER` replaces them.
"""

import re
import sys
from collections.abc import Sequence
from pathlib import Path

from onceproof.suite import catalogue
from onceproof.tools import reference

_CATALOGUE = "catalogue.md"
_SECONDS = re.compile(r"^\| (\S+) \|.*\| (\d+) \|$", re.MULTILINE)


def pages(docs: Path) -> dict[Path, str]:
    """Return the text that each generated page of the manual in `docs` should have."""
    made = {docs / "reference" / name: text for name, text in reference.pages().items()}
    page = docs / _CATALOGUE
    return made | {page: catalogue.page(_measured(page.read_text(encoding="utf-8") if page.exists() else ""))}


def _measured(page: str) -> catalogue.Measured:
    """Return the measurements in a page of the catalogue."""
    scenarios, _, errors = page.partition("\n## Errors of fenced workers\n")
    rows = [found[0][2:-2].split(" | ") for found in _SECONDS.finditer(errors)]
    return catalogue.Measured(
        seconds={name: float(seconds) for name, seconds in _SECONDS.findall(scenarios)},
        met={tuple(row[:-1]): int(row[-1]) for row in rows},
    )


def main(arguments: Sequence[str]) -> int:
    """Write the pages into the folder of the manual."""
    for path, text in pages(Path(*arguments)).items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
