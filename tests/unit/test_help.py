"""`onceproof --help` lists the commands by task."""

import argparse
import re

import pytest

from onceproof.cli import groups, main
from onceproof.cli.parser import parser
from tests.unit.test_report import page


def printed(capsys, *arguments):
    with pytest.raises(SystemExit) as ended:
        main.main([*arguments, "--help"])
    assert ended.value.code == 0
    return capsys.readouterr().out


def subcommands(of):
    [found] = [each for each in of._actions if isinstance(each, argparse._SubParsersAction)]
    return found


def test_every_command_is_listed_once_under_its_task(capsys):
    sections = re.findall(r"^(\S.*):\n((?:  .*\n)+)", printed(capsys), re.MULTILINE)
    listed = {heading: re.findall(r"^  ([a-z]+)", lines, re.MULTILINE) for heading, lines in sections}
    assert listed == {task: names.split() for task, names in groups.GROUPS.items()} | {"options": []}
    assert sorted(name for names in (*listed.values(), groups.REPLACED) for name in names) == sorted(
        subcommands(parser()).choices
    )


def test_a_command_without_a_task_is_not_hidden():
    extended = parser()
    subcommands(extended).add_parser("new", help="do something new")
    assert re.search(r"\nother commands:\n  new +do something new\n", extended.format_help())


@pytest.mark.parametrize(("command", "shown"), [("run", "--seed"), ("app", "check"), ("app check", "--kafka")])
def test_a_command_has_a_help_of_its_own(capsys, command, shown):
    text = printed(capsys, *command.split())
    assert text.startswith(f"usage: onceproof {command} ") and re.search(rf"^ +{shown} ", text, re.MULTILINE)


@pytest.mark.parametrize(
    ("old", "new", "status"),
    [
        ("runs --runs .", "list --runs .", 0),
        ("runs", "list --runs", 2),
        ("report run", "verify --report-only run", 0),
        ("images 4", "setup --images 4", 2),
        ("completion fish", "setup --completion fish", 0),
    ],
)
def test_an_option_does_what_its_command_does(good_run, tmp_path, monkeypatch, capsys, old, new, status):
    page(good_run, tmp_path / "run")
    monkeypatch.chdir(tmp_path)
    assert main.main(old.split()) == status
    said = capsys.readouterr()
    assert said.out or said.err
    assert (main.main(new.split()), capsys.readouterr()) == (status, said)


@pytest.mark.parametrize(
    "line", ["check --run a b", "check --keep a", "verify --report-only . --json -", "setup --images --dry-run"]
)
def test_options_that_do_not_go_together_get_one_line(capsys, line):
    assert main.main(line.split()) == 2
    [said] = capsys.readouterr().err.splitlines()
    assert said.startswith(f"onceproof: {line.split()[1]}: ")
