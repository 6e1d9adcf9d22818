"""The files of the how-to pages are complete and right, and the manual's commands exist. Chaos tests run them."""

import json
import re
import shlex
import subprocess
import tomllib

import pytest
import yaml

from onceproof.cli import parser
from onceproof.cli.examine import watch
from onceproof.harness.model.scenarios import scenario
from onceproof.suite.hunt import existing_cluster
from tests import tutorial

HOW_TO = sorted((tutorial.DOCS / "how-to").glob("*.md"))
WRITTEN = [tutorial.DOCS.parent / "README.md", *HOW_TO]
WRITTEN += [
    each for folder in ("tutorials", "explanation", "reference") for each in (tutorial.DOCS / folder).glob("*.md")
]
_COMMAND = re.compile(r"^ *(?:\$ |- |run: )?(?:cd \S+ && )?(?:[A-Z_]+=\S+ )*onceproof ([a-z].*)$", re.MULTILINE)


def commands(page):
    """Return the arguments of each `onceproof` in the page's blocks of commands, up to a pipe or a redirection."""
    text = page.read_text(encoding="utf-8").replace("\\\n", " ")
    blocks = re.findall(r"^ *```(bash|sh|console|yaml)\b.*?\n(.*?)^ *```", text, re.MULTILINE | re.DOTALL)
    lines = (line for kind, block in blocks for line in block.splitlines() if kind != "console" or line[:2] == "$ ")
    found = (
        shlex.split(re.split(r" (?:\||&|2?>|;)", each)[0], comments=True) for each in _COMMAND.findall("\n".join(lines))
    )
    return [each for each in found if "--help" not in each and not any("$" in word for word in each)]


def check_toml(file):
    tables = tomllib.loads(file.read_text())
    if "pipelines" in tables:
        options = parser.parse(["watch", str(file)])
        options.line = "onceproof watch"
        assert list(watch._pipelines(options))
    elif "name" in tables:
        scenario.load(file)
    else:
        existing_cluster.load(file)


CHECKS = {
    ".toml": check_toml,
    ".py": lambda file: compile(file.read_text(), file, "exec"),
    ".avsc": lambda file: json.loads(file.read_text()),
    ".jsonl": lambda file: [json.loads(line) for line in file.read_text().splitlines()],
    ".sh": lambda file: subprocess.run(["bash", "-n", file], check=True, timeout=30),
    **dict.fromkeys((".yaml", ".yml"), lambda file: yaml.compose(file.read_text())),
}


@pytest.mark.parametrize("page", [each for each in HOW_TO if tutorial.files(each)], ids=lambda page: page.stem)
def test_the_files_of_a_page_are_accepted(page, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    written = tutorial.write_files(page, tmp_path)
    for file in written:
        if file.suffix in (".properties", ".conf"):
            assert all(re.match(r"$|#|\s|[\w.-]+ *[= ]", line) for line in file.read_text().splitlines()), file.name
        else:
            CHECKS[file.suffix](file)


@pytest.mark.parametrize("page", [each for each in WRITTEN if commands(each)], ids=lambda page: page.stem)
def test_the_commands_of_a_page_exist_with_their_options(page):
    for arguments in commands(page):
        assert parser.parse(arguments).command, arguments


def test_every_how_to_page_has_something_to_copy():
    assert [each.name for each in HOW_TO if not re.search("^```(bash|console)", each.read_text(), re.MULTILINE)] == []


def test_commands_are_found_in_each_kind_of_block(tmp_path):
    (page := tmp_path / "a.md").write_text(
        "```console\n$ A=1 onceproof run a \\\n --keep >b # c\nonceproof ran\n```\n```sh\ncd a && onceproof list\n```"
    )
    assert commands(page) == [["run", "a", "--keep"], ["list"]]
