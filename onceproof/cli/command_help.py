"""The help of a command that begins with what it does and with examples, and has its options under headings.

    _HELP = CommandHelp(
        does="Run a scenario, and print its verdict.",
        examples={"Run a scenario of the catalogue": "onceproof run copy-broker-killed"},
        headings={"what to run": "scenario --seed", "output": "--quiet --json"},
    )
    subcommands.add_parser("run", help="run a scenario", command_help=_HELP)

The headings name their options, since several commands get the same options from one function.
"""

import argparse
import textwrap
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

OTHERS = "other options"


@dataclass(frozen=True, kw_only=True)
class CommandHelp:
    """What `--help` and the reference say of a command, besides the meaning of each option.

    - `does`: a few sentences.
    - `examples`: what an example does, and its command. A long command has a backslash and a line break, as in a shell.
    - `headings`: a heading, and its options with spaces between them. A positional argument is named by its `dest`.
      Without headings, the usage and the options are laid out by argparse.
    """

    does: str
    examples: Mapping[str, str]
    headings: Mapping[str, str] = field(default_factory=dict)

    @property
    def script(self) -> str:
        """The examples as a shell takes them, each below a comment."""
        return "\n\n".join(f"# {does}\n{command}" for does, command in self.examples.items())

    def by_heading(self, parser: argparse.ArgumentParser) -> dict[str, list[argparse.Action]]:
        """Return each heading with its arguments. Those that no heading names come last, under `OTHERS`."""
        shown = [each for each in parser._actions if each.help != argparse.SUPPRESS]
        left = {max(each.option_strings, key=len, default=each.dest): each for each in shown}
        named = {heading: [left.pop(name) for name in names.split()] for heading, names in self.headings.items()}
        return named | {OTHERS: list(left.values())}

    def text(self, parser: argparse.ArgumentParser) -> str:
        """Return the help of the command's parser."""
        opening = parser._get_formatter()
        opening.add_text(self.does)
        examples = f"examples:\n{textwrap.indent(self.script, '  ')}\n"  # not wrapped, so that they can be copied
        options = self._grouped_options(parser) if self.headings else argparse.ArgumentParser.format_help(parser)
        return "\n".join((opening.format_help(), examples, options))

    def _grouped_options(self, parser: argparse.ArgumentParser) -> str:
        """Return the usage, and the options under their headings."""
        options = parser._get_formatter()
        # The options are listed below, so the usage has only the positional arguments.
        positional = [each for each in parser._actions if not each.option_strings]
        usage = type(options)(prog=f"{parser.prog} [options]")
        usage.add_usage(parser.usage, positional, ())
        for heading, actions in self.by_heading(parser).items():
            options.start_section(heading)
            options.add_arguments(actions)
            options.end_section()
        options.add_text(parser.epilog)
        return "\n".join((usage.format_help(), options.format_help()))


class CommandParser(argparse.ArgumentParser):
    """The parser of a command, which prints argparse's help unless it has a `CommandHelp`."""

    def __init__(self, *, command_help: CommandHelp | None = None, **settings: Any) -> None:
        super().__init__(**settings)
        self.command_help = command_help

    def format_help(self) -> str:
        """Return the help."""
        return self.command_help.text(self) if self.command_help else super().format_help()
