"""The commands of a guide in docs/tutorials, and a reader who types them.

In a block `console`, a line that begins with `$ ` is a command, and the lines after it must be among what it prints, in
their order. There, `…` stands for any text and a number for any number. A command ends with status 0, unless its
comment says `exit status N`.
"""

import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

DOCS = Path(__file__).parents[1] / "docs"
_DEADLINE_S = 600
_ENDS_S = 60
_MAY_KEEP = re.compile(r"^onceproof (run|init|battery|explore)\b")
_INPUT = re.compile(r"input number (\d+)")


@dataclass(frozen=True)
class Step:
    command: str
    shown: list[str]

    @property
    def status(self):
        said = re.search(r"#.*exit status (\d+)", self.command)
        return int(said[1]) if said else 0


def steps(guide="application"):
    return steps_of(DOCS / "tutorials" / f"{guide}.md")


def steps_of(page):
    blocks = re.findall(r"^```console\n(.*?)^```", page.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)
    return [step for block in blocks for step in parsed(block)]


def files(page):
    """Return the complete files of a page, which are its blocks with a title, by that title."""
    text = page.read_text(encoding="utf-8")
    return dict(re.findall(r'^```\w+ title="([^"]+)"\n(.*?)^```', text, re.MULTILINE | re.DOTALL))


def write_files(page, folder):
    """Write the complete files of a page into a folder, and return their paths."""
    for title, text in files(page).items():
        (folder / title).parent.mkdir(parents=True, exist_ok=True)
        (folder / title).write_text(text)
    return [folder / title for title in files(page)]


def parsed(block):
    typed = [each.splitlines() for each in re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]]
    return [Step(command, shown) for command, *shown in typed]


def _with_unwrapped(printed):
    """Yield the lines, and before those of a wrapped progress line the whole of it."""
    for message in re.split(r"\n(?! {12}\S)", printed):
        if "\n" in message:
            yield message
        yield from message.split("\n")


def missing(shown, printed):
    """Return the first line of `shown` that is not in `printed` after those before it, or None."""
    lines = (" ".join(line.split()) for line in _with_unwrapped(printed))
    for line in shown:
        parts = [map(re.escape, re.split(r"\d(?:[\d,.]*\d)?", part)) for part in " ".join(line.split()).split("…")]
        pattern = ".*".join(r"\d[\d,.]*".join(part) for part in parts)
        if not any(re.fullmatch(pattern, each) for each in lines):
            return line
    return None


class Reader:
    """Types commands in a folder. Where the page follows the input of its finding, this follows that of its own.

    One that `keeps` adds `--keep` where the page does not, so that all commands share one cluster and one Spark.
    """

    def __init__(self, folder, programs=Path(sys.executable).parent, *, keeps=False):
        self.folder = folder
        self._keeps = keeps
        self._inputs = {}
        self._environment = {**os.environ, "PATH": f"{programs}{os.pathsep}{os.environ['PATH']}"}

    def follow(self, *steps):
        """Run steps, and fail unless they end and print as the page says. Only a wrong status ends them early."""
        wrong = []
        for step in steps:
            if step.command.startswith("cd "):
                self.folder /= step.command.removeprefix("cd ")
                continue
            command = re.sub(r"(?<=--input )\d+", lambda number: self._inputs.get(number[0], number[0]), step.command)
            status, printed = self._run_kept(command) if self._keeps else self._run(command)
            if (line := missing(step.shown, printed)) or status != step.status:
                wrong.append(f"$ {command}\n{printed}status: {status}; not printed: {line}")
            if status != step.status:
                break
            self._inputs |= dict(zip(_INPUT.findall("\n".join(step.shown)), _INPUT.findall(printed), strict=False))
        assert not wrong, "\n".join(wrong)

    def _run_kept(self, command):
        """A command repeats `--keep` in the commands that it suggests, which the page shows without it."""
        if "--keep" in command:
            return self._run(command)
        status, printed = self._run(_MAY_KEEP.sub(r"\g<0> --keep", command, count=1))
        return status, printed.replace(" --keep", "")

    def _run(self, command):
        with subprocess.Popen(
            ["bash", "-c", f"exec {command}"],  # so that SIGTERM reaches the command, which then removes its cluster
            cwd=self.folder,
            env=self._environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
        ) as process:
            try:
                printed, _ = process.communicate(timeout=_DEADLINE_S)
            except subprocess.TimeoutExpired:
                process.terminate()
                try:
                    printed, _ = process.communicate(timeout=_ENDS_S)
                finally:
                    process.kill()
                return f"not ended after {_DEADLINE_S} s", printed
        return process.returncode, printed
