"""A store: the mails in a Maildir, whose bodies are JSON."""

import email
import json
from collections.abc import Iterator
from dataclasses import dataclass
from email import policy
from pathlib import Path

from onceproof import Disturbance, FolderSpec, Place, Row, StoreChanged, StoreTraits, UnreadableStore


@dataclass(frozen=True)
class Maildir:
    """A mail is written in tmp, and delivered by a move to new. A mail client moves it on to cur."""

    folder: Path

    def create(self) -> None:
        """Lay out the empty folder of a run."""
        for each in ("tmp", "new", "cur"):
            (self.folder / each).mkdir()

    def address(self, _worker: int) -> str:
        """Return the value of {store:NAME}."""
        return str(self.folder)

    def remove(self) -> None:
        """Nothing runs, and the run removes its folder."""

    def size(self) -> int:
        """Return the number of mails."""
        return len(self._delivered())

    def read(self, _spark: object) -> Iterator[Row]:
        """Return a row for each mail."""
        if not (self.folder / "new").is_dir():
            raise UnreadableStore(f"{self.folder}: no Maildir; allowed: a folder with tmp, new and cur")
        return map(self._row, self._delivered())

    def disturb(self, _mode: str, _fault: str) -> Disturbance:
        """Without tmp, every delivery fails."""
        away = (self.folder / "tmp").rename(self.folder / "tmp-away")
        return Disturbance(end=lambda: away.rename(self.folder / "tmp"))

    def _delivered(self) -> list[Path]:
        return [path for each in ("new", "cur") for path in sorted(self.folder.glob(f"{each}/[!.]*"))]

    def _row(self, path: Path) -> Row:
        at = str(path.relative_to(self.folder))
        try:
            body = email.message_from_bytes(path.read_bytes(), policy=policy.default).get_payload(decode=True)
        except FileNotFoundError:
            raise StoreChanged(f"{at} was moved") from None
        try:
            key = json.loads(body).get("key")
        except (ValueError, TypeError, AttributeError):
            return Row(value=body or b"", at=at, problem=f"{at}: its body is no JSON object")
        return Row(key=None if key is None else str(key).encode(), value=body, at=at)


class MaildirStore:
    """What `store = "maildir"` names. `FolderSpec` has the key `path`, for reconcile."""

    name = "maildir"
    about = "The mails in a Maildir, whose bodies are JSON."
    params = FolderSpec

    def traits(self, _params: FolderSpec) -> StoreTraits:
        """A run gives it a folder, each row names its file, and it can have an outage."""
        return StoreTraits(noun="Maildir", row="a mail in", provided=True, located=True, modes=("outage",))

    def open(self, params: FolderSpec, place: Place) -> Maildir:
        """Return the Maildir of a run, or the one at `path`."""
        return Maildir(place.folder(params))


STORE = MaildirStore()
