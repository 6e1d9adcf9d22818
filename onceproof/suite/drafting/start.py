"""How the program is started: its command and its environment, with placeholders for what a run provides."""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.applications import templates
from onceproof.harness.model.applications.app import PLAIN
from onceproof.harness.model.applications.compose import project as projects
from onceproof.harness.model.applications.compose.spec import ComposeSpec
from onceproof.harness.model.pipelines.pipeline import Guarantee

USUAL_PORTS = (9092, 9093, 9094, 19092, 29092, 39092)
_BROKER = rf"[\w.-]+:(?:{'|'.join(map(str, USUAL_PORTS))})\b"
_BROKERS = re.compile(rf"(?<![\w.-])(?<!http://)(?<!https://){_BROKER}(?:,[\w.-]+:\d+)*")
_OF_A_DESCRIPTION = ("topic:", "table:", "file:", "service:", "store:")
# What a user's own addresses become, since the program must not reach the servers that they name.
_ADDRESSES = (
    (re.compile(r"jdbc:postgresql://[^\s\"']+"), "{database}"),
    (
        re.compile(r"(?<!jdbc:)\b(postgres(?:ql)?(?:\+\w+)?)://[^\s\"'?]+(\?sslmode=disable\b)?[^\s\"']*"),
        r"\1://postgres@127.0.0.1:{database_port}/postgres\2",
    ),
    (re.compile(r"https?://[\w.-]+:8081\b/?(?![\w/])"), "{schema_registry}"),
)


@dataclass(frozen=True, kw_only=True)
class Start:
    """What the user says of a program. `command` and `env` have placeholders, as in `[app]`.

    `folder` is its working folder. `port` is the port of its built-in broker address, if the user names one.
    `instances` is None unless the user says how many can run. With `compose`, it is a service and has no command.
    """

    command: tuple[str, ...] = ()
    env: Mapping[str, str] = field(default_factory=dict)
    folder: Path = Path()
    guarantee: Guarantee = "exactly-once"
    port: int | None = None
    instances: int | None = None
    compose: ComposeSpec | None = None

    @property
    def project(self) -> projects.Project | None:
        """Its Compose project, if it is a service of one."""
        return projects.of(self.compose, self.folder.absolute()) if self.compose else None

    @property
    def texts(self) -> list[str]:
        """Its arguments and the values of its variables."""
        return [*self.command, *self.env.values()]

    def names(self, *placeholders: str) -> bool:
        """Return whether it has one of these placeholders."""
        return any(each in placeholders for text in self.texts for each in templates.placeholders(text))

    def settings(self) -> Iterator[tuple[str, str]]:
        """Yield the name and the value of each variable and argument. An argument's name may be the one before it."""
        for before, each in zip(("", *self.command), self.command, strict=False):
            name, equals, value = each.partition("=")
            yield (name, value) if equals else (before if before.startswith("-") else "", each)
        yield from self.env.items()

    def with_value(self, name: str, old: str, new: str) -> "Start":
        """Return it with another value in each setting that has this name and the value `old`."""
        own = [
            text.removesuffix(old) + new if each == (name, old) else text
            for text, each in zip(self.texts, self.settings(), strict=True)
        ]
        count = len(self.command)
        return replace(self, command=tuple(own[:count]), env=dict(zip(self.env, own[count:], strict=True)))

    def changed(self, change: Callable[[str], str]) -> "Start":
        """Return it with a function applied to each of its texts."""
        env = {name: change(each) for name, each in self.env.items()}
        return replace(self, command=tuple(map(change, self.command)), env=env)


def with_placeholders(given: Start) -> Start:
    """Return what a user has typed, with placeholders for the addresses of brokers, PostgreSQL and a Schema Registry.

    With a `port`, the brokers are at that port of localhost. Raises BadInput for a placeholder that names a table
    of a description, since there is none yet.
    """
    brokers = f"localhost:{given.port}" if given.port else "{bootstrap}"

    def change(text: str) -> str:
        for name in (each for each in templates.placeholders(text) if each.startswith(_OF_A_DESCRIPTION)):
            raise BadInput(
                f"{{{name}}}: this placeholder cannot be used with `init`, which finds out the names by watching "
                "your application; allowed: the name itself, as your application uses it"
            )
        text = templates.escaped(text, PLAIN)
        if given.compose:  # its addresses lead nowhere but to the run
            return text
        for address, placeholder in _ADDRESSES:
            text = address.sub(placeholder, text)
        return _BROKERS.sub(brokers, text)

    return given.changed(change)
