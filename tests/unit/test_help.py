"""`onceproof --help` lists the commands by task, and the help of a command begins with examples."""

import argparse
import re
import shlex
from itertools import takewhile

import pytest

from onceproof.cli import command_help, groups, main, scenarios
from onceproof.cli.parser import parse, parser
from onceproof.tools import reference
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
    others = {"options": [], "example": ["onceproof", "onceproof"]}
    assert listed == {task: names.split() for task, names in groups.GROUPS.items()} | others
    assert sorted(name for names in (*map(listed.get, groups.GROUPS), groups.REPLACED) for name in names) == sorted(
        subcommands(parser()).choices
    )


def test_the_main_help_ends_with_an_example_that_parses():
    lines = parser().format_help().partition("\nexample:\n")[2].splitlines()
    commands = [line.split()[1:] for line in lines if not line.lstrip().startswith("#")]
    assert [words[0] for words in commands] == ["init", "battery"]
    for words in commands:
        parse(words)


def test_a_command_without_a_task_is_not_hidden():
    extended = parser()
    subcommands(extended).add_parser("new", help="do something new")
    assert re.search(r"\nother commands:\n  new +do something new\n", extended.format_help())


@pytest.mark.parametrize(("command", "shown"), [("soak", "--seed"), ("app", "check"), ("app check", "--kafka")])
def test_a_command_has_a_help_of_its_own(capsys, command, shown):
    text = printed(capsys, *command.split())
    assert f"\nusage: onceproof {command} " in text and re.search(rf"^ +{shown} ", text, re.MULTILINE)


def commands_below(of):
    """Yield each command and subcommand as (the words after `onceproof`, its parser)."""
    for action in of._actions:
        if isinstance(action, argparse._SubParsersAction):
            for command in action.choices.values():
                yield command.prog.removeprefix("onceproof "), command
                yield from commands_below(command)


COMMANDS = dict(commands_below(parser()))
WITH_HEADINGS = {name: each for name, each in COMMANDS.items() if each.command_help and each.command_help.headings}


def test_the_commands_that_users_begin_with_group_their_options():
    assert WITH_HEADINGS.keys() >= {"init", "check", "battery", "run", "reconcile", "watch"}


def test_the_help_of_battery_explains_a_plan_once(capsys):
    assert " ".join(printed(capsys, "battery").split()).lower().count("a named set of faults") == 1


@pytest.mark.sampled(8)
@pytest.mark.parametrize("name", COMMANDS)
def test_every_help_begins_with_what_the_command_does_and_examples_that_parse(capsys, monkeypatch, name):
    monkeypatch.setenv("COLUMNS", "80")
    does, _, rest = printed(capsys, *name.split()).partition("\n\nexamples:\n")
    assert re.fullmatch(r"[A-Z].*\.", " ".join(does.split()))
    script = rest.partition(f"\nusage: onceproof {name} ")[0]
    assert max(map(len, script.splitlines())) <= 80
    examples = [
        words for line in script.replace("\\\n", "").splitlines() if (words := shlex.split(line, comments=True))
    ]
    assert examples
    for words in examples:
        assert f"{' '.join(words)} ".startswith(f"onceproof {name} ")
        options = parse(words[1:])
        assert {word for word in takewhile("--".__ne__, words) if word.startswith("--")} <= set(
            options.parser._option_string_actions
        ), "argparse also takes an abbreviation"
        if (named := getattr(options, "scenario", None)) and not named.suffix:
            assert scenarios.find_one(named).is_file()


@pytest.mark.parametrize("name", WITH_HEADINGS)
def test_every_option_stands_once_under_a_heading(capsys, name):
    command = WITH_HEADINGS[name]
    assert [each.dest for each in command.command_help.by_heading(command)[command_help.OTHERS]] == ["help"]
    listed = re.findall(r"^  (?:-\w, )?(--[\w-]+)", printed(capsys, name).partition("\nusage: ")[2], re.MULTILINE)
    shown = [each for each in command._actions if each.option_strings and each.help != argparse.SUPPRESS]
    assert sorted(listed) == sorted(each.option_strings[-1] for each in shown)


def test_an_option_without_a_heading_is_not_hidden():
    watch = subcommands(parser()).choices["watch"]
    watch.add_argument("--new", action="store_true", help="do something new")
    assert re.search(r"\nother options:\n  -h, .*\n  --new +do something new\n", watch.format_help())


def test_the_reference_has_the_examples_and_the_options_of_each_command():
    page = reference.pages()["commands.md"]
    for name, command in COMMANDS.items():
        if name.split()[0] in groups.REPLACED:
            continue
        section = page.partition(f"\n## `onceproof {name}`\n")[2].partition("\n## ")[0]
        assert f"```bash\n{command.command_help.script}\n```" in section
        shown = [each for each in command._actions if each.help != argparse.SUPPRESS and each.dest != "help"]
        assert section.count("\n| `") == len(shown)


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
