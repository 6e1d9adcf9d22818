"""The manual can be read in a checkout: no link is dead, no page is out of reach, and no generated page is stale."""

import re
from functools import cache
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest
from markdown_it import MarkdownIt

from onceproof.tools import manual

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
PAGES = sorted([*ROOT.glob("*.md"), *DOCS.rglob("*.md")])


@cache
def tokens(page):
    return MarkdownIt("commonmark").enable("table").parse(page.read_text(encoding="utf-8"))


def anchors(page):
    """The anchors of a page's headings, as GitHub makes them."""
    parsed = tokens(page)
    titles = [parsed[index + 1] for index, each in enumerate(parsed) if each.type == "heading_open"]
    texts = ["".join(part.content for part in title.children) for title in titles]
    return {re.sub(r"[^\w -]", "", text.lower()).replace(" ", "-") for text in texts}


def links(page):
    """Each link or image that leads to a file, as (what is written, the file, the anchor)."""
    for part in (part for each in tokens(page) for part in each.children or ()):
        written = part.attrGet("href") or part.attrGet("src")
        if written and not (url := urlsplit(written)).scheme:
            yield written, (page.parent / unquote(url.path)).resolve() if url.path else page, url.fragment


def dead(page):
    return [link for link, file, anchor in links(page) if not file.exists() or (anchor and anchor not in anchors(file))]


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_no_link_is_dead(page):
    assert dead(page) == []


def test_dead_links_are_found(tmp_path):
    (tmp_path / "b.md").write_text("# A `valid` run, again\n\n```\n# comment\n```\n")
    page = tmp_path / "a.md"
    page.write_text(
        "# Top\n\n[a](#top) [b\nb](b.md#a-valid-run-again) [c](https://example.org/c.md) `[d](d.md)`\n\n"
        "| x |\n|---|\n| [e](e.md) |\n\n![f](f.png) [g](b.md#comment) [h](#bottom)\n"
    )
    assert dead(page) == ["e.md", "f.png", "b.md#comment", "#bottom"]


def test_the_readme_and_the_site_list_every_page():
    pages = set(DOCS.rglob("*.md"))
    assert pages - {file for _, file, _ in links(ROOT / "README.md")} == set()
    navigation = re.findall(r": (\S+\.md)$", (ROOT / "mkdocs.yml").read_text(), re.MULTILINE)
    assert pages - {DOCS / name for name in navigation} == set()


def test_no_generated_page_is_stale():
    made = manual.pages(DOCS)
    stale = [path.name for path, text in made.items() if not path.exists() or path.read_text(encoding="utf-8") != text]
    assert stale == [], "run: python -m onceproof.tools.manual docs"


def test_the_catalogue_keeps_its_measurements(tmp_path):
    error = "| copy-fixed-replaced | before-commit |  | `commit: _FENCED (fatal)` | 2 |\n"
    page = tmp_path / "catalogue.md"
    page.write_text(f"| copy-ring | old text | copy | none | valid | 18 |\n\n## Errors of fenced workers\n\n{error}")
    assert manual.main([str(tmp_path)]) == 0
    assert re.search(r"^\| copy-ring \| Each broker .* \| 18 \|$", page.read_text(), re.MULTILINE)
    assert re.search(r"^\| copy-fixed-replaced \| This is the correct .* \|  \|$", page.read_text(), re.MULTILINE)
    assert page.read_text().endswith(error) and (tmp_path / "reference" / "faults.md").is_file()
