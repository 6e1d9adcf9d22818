"""Any store, by a command of the user's that prints each of its rows as a JSON object on a line.

    store = { name = "command", command = ["clickhouse-client", "-q", "SELECT * FROM {store:rows} FORMAT JSONEachRow"] }

It must print all rows and end with the status 0. Whatever else it does makes the verdict `unknown`.

A run executes it before the instances start, and then once a second while it waits for outputs; it tolerates 30 s of
failures. `reconcile` executes it two or three times. With `after_stop`, a run stops the instances 12 s after their
group's lag is 0, and executes it only then. With `{state}`, the rows of all instances are added up.
"""

# ruff: noqa: D102  # the protocols describe the methods

import os
import shlex
import shutil
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Annotated, Any, ClassVar

from pydantic import BeforeValidator

from onceproof.harness.base import users_java
from onceproof.harness.base.redaction import data_without_passwords, secrets_in, without_password
from onceproof.harness.context.store import Place, StoreTraits, Unavailable
from onceproof.harness.model.applications import templates
from onceproof.harness.model.applications.app import Command
from onceproof.harness.model.stores.databases import address, variables_in
from onceproof.stores.exported.output import Export, ExportedOutput, ExportSpec
from onceproof.stores.exported.program import Program

_ALWAYS = ("python", "store:")
_OF_AN_INSTANCE = ("state", "instance")
# These differ from run to run.
_OF_A_RUN = ("store:", "table:", "prefix", "database", "database_file", "database_port", "state")
_IN_A_RUN = (*_ALWAYS, *_OF_A_RUN, "instance", "topic:", "group", "build", "classpath")


def _words(given: Any) -> Any:
    return shlex.split(given) if isinstance(given, str) else given


Words = Annotated[Command, BeforeValidator(_words)]


class CommandSpec(ExportSpec):
    """The keys of the store `command`, in addition to `timeout_s` and `output_mb`.

    - `command`: the program that prints the rows, with its arguments. Give a list, or a string that is split as a shell
      would split it; no shell runs it. You can use the placeholders `{env:NAME}`, `{python}` and `{store:NAME}`. In a
      run, you can also use `{prefix}`, `{group}`, `{topic:NAME}`, `{table:NAME}`, `{database}`, `{database_file}`,
      `{database_port}`, `{build}` and `{classpath}`. If you use `{state}` or `{instance}`, the command is run once for
      each instance.
    - `prepare`: a command that creates or empties the store. A run executes it before the instances start.
    - `after_stop`: whether the store can be read only after the instances have stopped, as is the case with an embedded
      database.
    """

    command: Words
    prepare: Words = ()
    after_stop: bool = False

    def texts(self) -> Sequence[str]:
        return (*self.command, *self.prepare)

    def problem(self, *, run: bool) -> str:
        if not self.command:
            return "command: empty; allowed: a program and its arguments"
        if not run and self.after_stop:
            return "after_stop: allowed only in a run, since reconcile reads while the pipeline is running"
        allowed = (*(_IN_A_RUN if run else _ALWAYS), "env:")
        for key, words in {"command": self.command, "prepare": self.prepare if run else ()}.items():
            known = [name for word in words for name in templates.placeholders(word) if _kind(name) in allowed]
            if name := next(filter(None, (templates.unknown(word, known) for word in words)), ""):
                listed = ", ".join(f"{{{each.replace(':', ':NAME')}}}" for each in dict.fromkeys(allowed))
                return (
                    f"{key}: {{{name}}}: unknown placeholder; allowed here: {listed}; to get this text itself, write "
                    f"{{{{{name}}}}}"
                )
            if any(without_password(each) != each for each in words):
                return (
                    f"{key}: it contains a password, which would be stored with the results; allowed: {{env:NAME}} "
                    "instead"
                )
        return ""

    def require(self) -> None:
        if not {"/", "{"} & set(program := self.command[0]) and not shutil.which(program):
            raise Unavailable(f"store 'command': {data_without_passwords(program)!s:.80}: no such program on PATH")

    @property
    def shared(self) -> bool:
        """Whether every run reads the same place."""
        return not _names(self.command, _OF_A_RUN)


def _kind(name: str) -> str:
    return "".join(name.partition(":")[:2])


def _names(words: Sequence[str], kinds: Sequence[str]) -> list[str]:
    return [name for word in words for name in templates.placeholders(word) if _kind(name) in kinds]


def _programs(key: str, words: Sequence[str], params: CommandSpec, place: Place) -> list[Program]:
    run, found = place.run, []
    for worker in range(run.workers if run and _names(words, _OF_AN_INSTANCE) else 1) if words else ():
        values = {"python": sys.executable, f"store:{place.name}": place.location}
        values |= run.placeholders(worker, _names(words, _IN_A_RUN)) if run else {}
        program = Program(
            what=f"its {key}",
            words=[address(templates.fill(each, values)) for each in words],
            environment=os.environ if _names(words, ["python"]) else users_java.environment(),
            folder=run.app_folder if run else Path(),
            timeout_s=params.timeout_s,
            output_mb=params.output_mb,
            secrets=[*variables_in(*words), *secrets_in(words)],
        )
        found.append(program)
    return found


class CommandStore:
    """Lines that a command prints."""

    name: ClassVar = "command"
    about: ClassVar = "Any store, read by your own command, which prints the rows as JSON lines."
    params: ClassVar = CommandSpec

    def traits(self, params: CommandSpec) -> StoreTraits:
        return StoreTraits(
            noun="store",
            row="a row of the store",
            counted=not params.after_stop,
            shared=params.shared,
            buffered=True,
            read_after_stop=params.after_stop,
        )

    def open(self, params: CommandSpec, place: Place) -> ExportedOutput:
        export = Export(
            programs=partial(_programs, "command", params.command, params, place),
            prepare=partial(_programs, "command prepare", params.prepare, params, place),
            fresh=bool(_names(params.command, ["state"])),
            after_stop=params.after_stop,
        )
        return ExportedOutput(export, place)


STORE = CommandStore()
