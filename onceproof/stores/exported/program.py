"""Run a program that prints rows as JSON lines. It has printed all of them, or it has failed."""

import json
import os
import selectors
import signal
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import IO, Any

from onceproof.harness.base import host, limits
from onceproof.harness.base.errors import HarnessError, UnreadableStore
from onceproof.harness.base.redaction import Redaction, without_passwords

_CHUNK_BYTES = 1 << 16
_SAID_BYTES, _SAID_MAX = 1 << 16, 300


class ProgramFailed(HarnessError):
    """It has ended with a status other than 0, which may be different later."""


@dataclass(frozen=True, kw_only=True)
class Program:
    """`what` names it in messages, which never have its `secrets`."""

    what: str
    words: Sequence[str]
    environment: Mapping[str, str]
    folder: Path = Path()
    timeout_s: float
    output_mb: int
    secrets: Sequence[str] = ()

    def run(self, target: IO[bytes]) -> None:
        """Write what it prints to a file, and leave none of its processes.

        Raises ProgramFailed, and UnreadableStore when it cannot be started or passes a limit.
        """
        try:
            process = subprocess.Popen(
                self.words,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                cwd=self.folder,
                env=host.without_proxy_for_loopback(self.environment),
                start_new_session=True,
            )
        except OSError as error:
            raise UnreadableStore(f"{self.what} cannot be started: {error.strerror}") from None
        deadline = time.monotonic() + self.timeout_s
        with process:
            try:
                said = self._copy(process, target, deadline)
                status = process.wait(max(0.0, deadline - time.monotonic()))
            except subprocess.TimeoutExpired:
                raise UnreadableStore(f"{self.what} has not ended after {self.timeout_s:g} s (timeout_s)") from None
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
        if status:
            ended = f"ended with the status {status}" if status > 0 else f"was ended by signal {-status}"
            raise ProgramFailed(": ".join(filter(None, (f"{self.what} {ended}", self._shown(said)))))

    def _copy(self, process: subprocess.Popen[bytes], target: IO[bytes], deadline: float) -> bytes:
        """Read until no process has its output open any more, and return the end of its errors."""
        assert process.stdout is not None and process.stderr is not None
        said, left = b"", self.output_mb << 20
        with selectors.DefaultSelector() as pipes:
            for each in (process.stdout, process.stderr):
                pipes.register(each, selectors.EVENT_READ)
            while pipes.get_map():
                if (wait_s := deadline - time.monotonic()) <= 0:
                    raise subprocess.TimeoutExpired(self.what, self.timeout_s)
                for ready, _ in pipes.select(wait_s):
                    if not (data := os.read(ready.fd, _CHUNK_BYTES)):
                        pipes.unregister(ready.fileobj)
                    elif ready.fileobj is process.stderr:
                        said = (said + data)[-_SAID_BYTES:]
                    elif (left := left - len(data)) < 0:
                        raise UnreadableStore(f"{self.what} prints more than {self.output_mb:,} MiB (output_mb)")
                    else:
                        target.write(data)
        return said

    def _shown(self, said: bytes) -> str:
        hidden = Redaction(secrets=self.secrets)
        lines = without_passwords(hidden.text(said.decode(errors="replace"))).strip().splitlines()
        return " ".join(" ".join(lines[-1:]).split())[:_SAID_MAX]

    def objects(self, printed: IO[bytes]) -> Iterator[tuple[bytes, dict[str, Any]]]:
        """Yield each line that is not empty, with its fields. Raises UnreadableStore for one that is no JSON object."""
        printed.seek(0)
        for number, line in enumerate(limits.lines(printed), 1):
            if exceeded := limits.exceeded(line):
                raise UnreadableStore(f"line {number:,} of {self.what} {exceeded}")
            if not (text := line.removeprefix(b"\xef\xbb\xbf").strip()):
                continue
            try:
                fields = json.loads(text.decode(), parse_float=Decimal)
            except (ValueError, RecursionError):
                fields = None
            if not isinstance(fields, dict):
                allowed = f"one for each row, on a line of up to {limits.BYTES_MAX >> 20} MiB, and messages on stderr"
                raise UnreadableStore(
                    f"line {number:,} of {self.what} is not a complete JSON object; allowed: {allowed}"
                )
            yield text, fields
