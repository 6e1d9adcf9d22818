"""MkDocs hooks that make README.md the site's first page, and the other pages at the top of a checkout part of it."""

import re
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files

_ROOT = Path(__file__).parents[1]
_PAGES = {"README.md": "index.md", "CONTRIBUTING.md": "CONTRIBUTING.md", "CHANGELOG.md": "CHANGELOG.md"}


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Add the pages, with their links into docs/ made relative to that folder."""
    for name, page in _PAGES.items():
        text = (_ROOT / name).read_text(encoding="utf-8")
        files.append(File.generated(config, page, content=text.replace("](docs/", "](")))
    return files


def on_page_markdown(markdown: str, **_: object) -> str:
    """Point links to these pages at their places in the site."""
    return re.sub(r"(?<=\]\()((?:\.\./)*)\.\./([A-Z]+\.md)", lambda link: link[1] + _PAGES[link[2]], markdown)
