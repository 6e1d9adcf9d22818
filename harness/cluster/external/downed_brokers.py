"""Runs the user's commands, and records on disk which brokers they have taken down, for `clean` after a kill.

    clusters/<name>/downed.json      {"commands": {…}, "place": "/srv/shop", "brokers": {"0": ["start"]}}

A broker is recorded before its command runs, and until it answers again. The record is written only after the user's
consent, so `clean` asks for none. It only brings brokers back, and believes no record that another user could write.
"""

import os
import shlex
import stat
from pathlib import Path
from typing import Literal

from pydantic import BaseModel, ValidationError

from onceproof.harness.base import files, programs, redaction, secret_parts
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.redaction import Redaction
from onceproof.harness.model.spec import CommandsSpec

Undo = Literal["start", "resume"]
_FILE = "downed.json"


def recorded(folder: Path) -> bool:
    """Return whether the folder of a cluster records brokers that may be down."""
    return (folder / _FILE).exists()


class _Record(BaseModel):
    commands: CommandsSpec
    place: Path
    brokers: dict[int, list[Undo]] = {}


class DownedBrokers:
    """The record in the folder of a cluster. The commands run in the folder `place`."""

    def __init__(self, folder: Path, commands: CommandsSpec, place: Path) -> None:
        self._file, self._record = folder / _FILE, _Record(commands=commands, place=place)

    @classmethod
    def left_in(cls, folder: Path) -> "DownedBrokers | None":
        """Return what a session has left down; None if nothing. Raises HarnessError for a doubtful record."""
        file = folder / _FILE
        if not recorded(folder):
            return None
        owners = {each.stat().st_uid for each in (folder, file)}
        if owners != {os.getuid()} or folder.stat().st_mode & (stat.S_IRWXG | stat.S_IRWXO):
            raise HarnessError(
                f"{file}: other users could have written it, so its commands are not run; start the brokers that the "
                "run took down yourself"
            )
        try:
            record = _Record.model_validate_json(file.read_bytes())
        except ValidationError:
            raise HarnessError(
                f"{file}: it is damaged, so its commands are not run; start the brokers that the run took down yourself"
            ) from None
        found = cls(folder, record.commands, record.place)
        found._record = record
        return found

    @property
    def timeout_s(self) -> float:
        """How long a broker may take to answer again."""
        return self._record.commands.timeout_s

    def brokers(self) -> list[int]:
        """Return the ids of the brokers that may be down."""
        return sorted(self._record.brokers)

    def undos(self, broker: int) -> list[Undo]:
        """Return the commands that a broker still needs, in the order in which it was taken down."""
        return self._record.brokers.get(broker, [])

    def take_down(self, broker: int, command: str, undo: Undo) -> None:
        """Record a broker, and then run a command for it. Raises HarnessError when that fails."""
        self._write(self._record.brokers | {broker: list(dict.fromkeys([*self.undos(broker), undo]))})
        self._run(command, broker)

    def bring_back(self, broker: int) -> None:
        """Run the commands that a broker needs; it stays recorded. Raises HarnessError when one fails."""
        for each in reversed(self.undos(broker)):
            self._run(each, broker)

    def forget(self, broker: int) -> None:
        """Record that a broker answers again."""
        self._write({each: undos for each, undos in self._record.brokers.items() if each != broker})

    def shown(self, broker: int) -> str:
        """Return the commands that a broker needs as a shell would take them, without secrets."""
        words = (secret_parts.in_data(self._arguments(each, broker)) for each in reversed(self.undos(broker)))
        return " && ".join(map(shlex.join, words))

    def _write(self, brokers: dict[int, list[Undo]]) -> None:
        self._record.brokers = brokers
        if brokers:
            files.write(self._file, self._record.model_dump_json(exclude_defaults=True))
        else:
            self._file.unlink(missing_ok=True)

    def _arguments(self, command: str, broker: int) -> list[str]:
        return [each.replace("{id}", str(broker)) for each in getattr(self._record.commands, command)]

    def _run(self, command: str, broker: int) -> None:
        arguments = self._arguments(command, broker)
        secrets = redaction.collected(lambda hide: secret_parts.in_data(arguments, hide))
        programs.detached(
            f"cluster.commands.{command} for broker {broker}",
            arguments,
            deadline_s=self.timeout_s,
            folder=self._record.place,
            redact=Redaction(secrets=secrets).text,
        )
