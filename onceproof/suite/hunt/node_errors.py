"""The exceptions that the nodes of a run have logged as errors."""

import re
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

_ERROR = re.compile(r"^\[(\d{4}-[\d :,-]+)\] (?:ERROR|FATAL) (.*)((?:\n(?!\[\d{4}-).*)*)", re.MULTILINE)
_THROWN = re.compile(r"^(?:Caused by: )?[\w.$]+\.([\w$]+(?:Exception|Error))\b:? ?(.*)(?:\n\tat (\S+))?", re.MULTILINE)
_TEXT_MAX = 240


@dataclass(frozen=True, kw_only=True)
class NodeError:
    """A message of a node with its innermost exception, that one's text, and where it was thrown."""

    at: float
    node: str
    message: str
    exception: str
    text: str
    frame: str

    @property
    def method(self) -> str:
        """The class and the method of `frame`."""
        return ".".join(self.frame.partition("(")[0].split(".")[-2:])

    def __str__(self) -> str:
        where = f", at {self.frame}" if self.frame else ""
        return f"{self.node}: {self.message[:_TEXT_MAX]}: {self.exception}: {self.text[:_TEXT_MAX]}{where}"


def read(folder: Path, began: float) -> list[NodeError]:
    """Return the errors in the logs of a run folder, node by node. Their times count from the Unix time `began`."""
    found = []
    for log in sorted((folder / "cluster").glob("*.log")):
        for time, message, trace in _ERROR.findall(log.read_text(errors="replace")):
            for exception, text, frame in _THROWN.findall(trace)[-1:]:
                at = datetime.fromisoformat(f"{time}Z").timestamp() - began
                found.append(
                    NodeError(at=at, node=log.stem, message=message, exception=exception, text=text, frame=frame)
                )
    return found
