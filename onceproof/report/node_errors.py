"""The exceptions and the abandoned partitions in the logs of a run's nodes, as fields."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

_ENTRY = re.compile(r"^\[(\d{4}-[\d :,-]+)\] (?:WARN|ERROR|FATAL) (.*)((?:\n(?!\[\d{4}-).*)*)", re.MULTILINE)
_THROWN = re.compile(r"^(?:Caused by: )?([\w.$]+)\.([\w$]+(?:Exception|Error))\b:? ?(.*)((?:\n\tat .*)*)", re.MULTILINE)
_OWN_FRAME = re.compile(r"\tat ((?:org\.apache\.)?kafka\.\S+)")
_PARTITION = re.compile(
    r"(?:[Pp]artition[ =]\(?|(?:metadata from|records to|of) )(?:[\w-]{22}:)?([\w.-]+)-(\d{1,9})\b(?![\w-])"
)
_PRODUCER = re.compile(r"producer(?:Id[= ]| id | )(\d+)")
_TRANSACTIONAL_ID = re.compile(r"[Tt]ransactional ?[Ii]d[=: ]+'?([\w.-]+)")
_TASK = re.compile(r"in scheduled task '([^']+)'")
_REQUEST = re.compile(r"RequestHeader\(apiKey=(\w+), apiVersion=\d+, clientId=([^,]*),")
# After these, a broker leaves a partition alone until it is restarted, or the partition gets a new leader epoch.
_ABANDONED = re.compile(
    "as uncleanable"
    "|Unexpected error occurred (while processing data|during truncation) for"
    "|Failed to load metadata from|Error loading (offsets|transactions) from"
)
# Error codes of the protocol are exceptions too, and faults of links and nodes lead to those of sockets and threads.
_EXPECTED_PACKAGES = ("org.apache.kafka.common.errors", "java.net", "java.nio.channels", "java.util.concurrent")
_EXPECTED = ("IOException", "EOFException", "InterruptedException")
_HANDLED = (
    ("NoSuchFileException", r"Failed atomic move of \S+index "),  # an index that was never used has no file (LazyIndex)
    ("NoSuchFileException", r"Failed to flush file "),  # retention has deleted the segment that it has just rolled
    ("ConfigException", r"DLQ topic name in share group: \S+ is empty"),  # a retry has outlived its deleted group
)
_UNREADABLE = ("UnsupportedVersionException", "InvalidRequestException")
_TEXT_MAX = 240


@dataclass(frozen=True, kw_only=True)
class NodeError:
    """A message of a node with its innermost exception, that one's text, and the first place of Kafka in its trace.

    `api` and `client` are those of the request that failed. The others are what message and text name.
    """

    at: float
    node: str
    message: str
    package: str
    exception: str
    text: str
    frame: str
    api: str
    client: str
    transactional_id: str
    producers: frozenset[int]
    partitions: frozenset[tuple[str, int]]

    @property
    def method(self) -> str:
        """The class and the method of `frame`."""
        return ".".join(self.frame.partition("(")[0].split(".")[-2:])

    @property
    def task(self) -> str:
        """The scheduled task that has failed; empty if it is none."""
        return next(iter(_TASK.findall(self.message)), "")

    @property
    def abandons_partition(self) -> bool:
        """Whether the cleaner, a fetcher or a coordinator has given up a partition that it should still serve."""
        return bool(_ABANDONED.search(self.message)) and self.exception != "NotLeaderOrFollowerException"

    @property
    def unreadable(self) -> bool:
        """Whether two nodes have no common version of a request.

        A controller finds out by such an error that a voter has no pre-vote, and then holds an election (KIP-996).
        """
        return self.exception in _UNREADABLE and "non-default preVote" not in self.text

    @property
    def expected(self) -> bool:
        """Whether Kafka throws it on purpose, to refuse a request or to give up a connection."""
        handled = any(self.matches(*each) for each in _HANDLED)
        return handled or self.package in _EXPECTED_PACKAGES or self.exception in _EXPECTED

    def matches(self, exception: str, pattern: str = "") -> bool:
        """Return whether it is this exception, with this pattern in its message or its text."""
        return self.exception == exception and bool(re.search(pattern, f"{self.message}: {self.text}"))

    def __str__(self) -> str:
        where = f", at {self.frame}" if self.frame else ""
        message = f"{self.api} of {self.client} failed" if self.api else self.message[:_TEXT_MAX]
        return f"{self.node}: {message}: {self.exception}: {self.text[:_TEXT_MAX]}{where}"


def times_of(folder: Path, words: str, began: float) -> list[float]:
    """Return when a broker has logged a line that matches a pattern, at any level. The times are as for `read`."""
    line = re.compile(rf"^\[(\d{{4}}-[\d :,-]+)\] .*{words}", re.MULTILINE)
    logs = (log.read_text(errors="replace") for log in folder.glob("cluster/broker*.log"))
    return sorted(_seconds(found[1], began) for text in logs for found in line.finditer(text))


def _seconds(time: str, began: float) -> float:
    return datetime.fromisoformat(f"{time}Z").timestamp() - began


def read(folder: Path, began: float) -> Iterator[NodeError]:
    """Yield the errors in the logs of a run folder, node by node. Their times count from the Unix time `began`."""
    for log in sorted(each for node in ("broker", "controller") for each in folder.glob(f"cluster/{node}*.log")):
        for time, message, trace in _ENTRY.findall(log.read_text(errors="replace")):
            for package, exception, text, frames in _THROWN.findall(trace)[-1:]:
                words = f"{message} {text}"
                api, client = next(iter(_REQUEST.findall(message)), ("", ""))
                yield NodeError(
                    at=_seconds(time, began),
                    node=log.stem,
                    message=message,
                    package=package,
                    exception=exception,
                    text=text,
                    frame=next(iter(_OWN_FRAME.findall(frames)), ""),
                    api=api,
                    client=client,
                    transactional_id=next(iter(_TRANSACTIONAL_ID.findall(words)), ""),
                    producers=frozenset(map(int, _PRODUCER.findall(words))),
                    partitions=frozenset((topic, int(number)) for topic, number in _PARTITION.findall(words)),
                )
