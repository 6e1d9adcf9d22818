"""The processes of the request proxy for a cluster that onceproof has not started (`compose/wire`, Gateway.java).

They run on this machine and not in containers, so that they have its names, routes, key stores and tickets. The
settings reach the gateway through a pipe, and it ends when that pipe is closed.
"""

import json
import os
import queue
import subprocess
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from onceproof.harness.artifacts import images, java_options
from onceproof.harness.base import host, paths
from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.redaction import Redaction

_DEADLINE_S = 60
_JAVA = ("java", "-Xmx512m", "-Xss512k", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog4j2.level=OFF")


def command(main: str, release: str, *arguments: str | Path) -> list[str]:
    """Return the command of a class of the request proxy, with the classes of a Kafka release."""
    decoder = images.wire_classes(release)
    classpath = os.pathsep.join(map(str, (decoder.jar, *decoder.libs, *paths.client_jars())))
    return [*_JAVA, "-cp", classpath, f"onceproof.wire.{main}", *map(str, arguments)]


def start_proxy(links: Path, control_port: int, release: str) -> subprocess.Popen[bytes]:
    """Start the request proxy for the links of a file. It ends with this process."""
    started = host.ending_with_parent(command("Proxy", release, links, str(control_port)))
    silent = subprocess.DEVNULL
    return subprocess.Popen(
        started, stdin=silent, stdout=silent, stderr=silent, start_new_session=True, env=java_options.only_properties()
    )


class Gateway:
    """The gateway's process. Raises HarnessError when it does not start.

    `on_refusal` is called, in another thread, with a request that was refused, and what it would have changed.
    """

    def __init__(
        self,
        connection: Connection,
        brokers: Mapping[int, tuple[str, int]],
        links: Sequence[Mapping[str, Any]],
        release: str,
    ) -> None:
        self.on_refusal: Callable[[str, str, str], None] = lambda *_: None
        self._redact, self._said = Redaction(connection.security).text, ""
        self._answers: queue.Queue[bool] = queue.Queue()
        pipe = subprocess.PIPE
        # In a session of its own, it outlives Ctrl-C, after which the run's topics are still to be deleted.
        self._process = subprocess.Popen(
            command("Gateway", release),
            stdin=pipe,
            stdout=pipe,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            start_new_session=True,
            env=java_options.only_properties(),
        )
        self._reader = threading.Thread(target=self._read, name="gateway reader", daemon=True)
        self._reader.start()
        try:
            self._tell({"settings": connection.java(), "brokers": brokers, "links": links})
        except BaseException:
            self.close()
            raise

    @property
    def runs(self) -> bool:
        """Whether the process has not ended."""
        return self._process.poll() is None

    def guard(self, topics: Iterable[str], groups: Iterable[str]) -> None:
        """Refuse from now on what would change these topics, by name or id, and these groups."""
        self._tell({"topics": sorted(topics), "groups": sorted(groups)})

    def close(self) -> None:
        """End the process. This call is idempotent."""
        self._process.kill()
        self._reader.join(_DEADLINE_S)
        self._process.__exit__(None, None, None)

    def _tell(self, message: Mapping[str, Any]) -> None:
        assert self._process.stdin is not None
        try:
            print(json.dumps(message), file=self._process.stdin, flush=True)
            if self._answers.get(timeout=_DEADLINE_S):
                return
        except (OSError, queue.Empty):
            pass
        raise HarnessError(
            f"the gateway to the cluster has ended or does not answer; it said: {self._said or 'nothing'}; onceproof "
            "reaches the brokers through that process, so repeat the run"
        )

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            words = line.rstrip("\n").split(" ", 2)
            if words == ["done"]:
                self._answers.put(True)
            elif len(words) == 3 and words[1] in ("topic", "group"):
                self.on_refusal(*words)
            elif not line.startswith("\t"):
                self._said = self._redact(line.strip())[:300]
        self._answers.put(False)
