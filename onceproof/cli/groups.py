"""The commands by task, as `onceproof --help` and the reference list them. A new command needs its name in `GROUPS`."""

import argparse
from collections.abc import Mapping

GROUPS: Mapping[str, str] = {
    "test an application": "init check run battery explore",
    "examine a cluster": "reconcile watch ledger acknowledge audit",
    "test Kafka and its clients": "list matrix merge soak bench",
    "investigate a run": "serve trace diff verify replay shrink analysis",
    "set up": "setup doctor spark clean",
}
# These commands work, but `--help` lists the options that do the same.
REPLACED: Mapping[str, str] = {
    "lint": "check --run",
    "app": "check --run",
    "runs": "list --runs",
    "report": "verify --report-only",
    "images": "setup --images",
    "completion": "setup --completion",
}
OTHERS = "other commands"
_EXAMPLE = """
example:
  # Describe your service from ten of its input records, and test it
  onceproof init chaos --sample orders.jsonl -- java -jar billing.jar
  onceproof battery chaos/app.toml --quick
"""


def by_task(parser: argparse.ArgumentParser) -> dict[str, list[argparse.Action]]:
    """Return each task with its commands, whose `dest` is the name and `help` the summary.

    Commands that `GROUPS` does not name come last, under `OTHERS`.
    """
    [commands] = [each for each in parser._actions if isinstance(each, argparse._SubParsersAction)]
    left = {each.dest: each for each in commands._choices_actions if each.dest not in REPLACED}
    tasks = {task: [left.pop(name) for name in names.split()] for task, names in GROUPS.items()}
    return tasks | ({OTHERS: list(left.values())} if left else {})


def format_help(parser: argparse.ArgumentParser) -> str:
    """Return the help of a parser with subparsers, with a section for each task."""
    formatter = parser._get_formatter()
    formatter.add_usage(parser.usage, parser._actions, parser._mutually_exclusive_groups)
    formatter.add_text(parser.description)
    options = [each for each in parser._actions if each.option_strings]
    for heading, actions in {**by_task(parser), "options": options}.items():
        formatter.start_section(heading)
        formatter.add_arguments(actions)
        formatter.end_section()
    formatter.add_text(parser.epilog)
    return formatter.format_help() + _EXAMPLE
