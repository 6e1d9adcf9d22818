"""Draft a description: try the program, describe what it did, and write the files into a folder."""

import keyword
import re
from collections.abc import Mapping, Sequence
from contextlib import chdir
from dataclasses import dataclass
from pathlib import Path

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.scenarios import scenario
from onceproof.suite.drafting import behaviour, comparison, parts, sample_formats, samples, trial
from onceproof.suite.drafting.observation import PARTITIONS, Observation
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.start import Start, with_placeholders
from onceproof.suite.drafting.text import Tables
from onceproof.suite.execution.runner import Runner

DESCRIPTION, LOAD, SAMPLES, LOG = "app.toml", "load.py", "samples", "init.log"


@dataclass(frozen=True, kw_only=True)
class Draft:
    """The files that were written, the text of each description by its name, and the open choices."""

    files: Sequence[Path]
    descriptions: Mapping[str, str]
    choices: Sequence[str]


def refuse_existing(folder: Path) -> None:
    """Raise BadInput if a draft would overwrite a file."""
    for name in (it.name for each in (DESCRIPTION, "app-*.toml", LOAD, SAMPLES) for it in folder.glob(each)):
        raise BadInput(
            f"{folder / name}: it already exists; allowed: a folder without {DESCRIPTION}, {LOAD}, {SAMPLES}"
        )
    if folder.exists() and not folder.is_dir():
        raise BadInput(f"{folder}: not a folder; allowed: a folder, which need not exist")


def draft(runner: Runner, start: Start, given: Sequence[Samples], folder: Path) -> Draft:
    """Write the description of a program into a folder. Raises BadInput and HarnessError as `trial.observe` does."""
    with runner:
        seen = trial.observe(runner, with_placeholders(start), given, folder / LOG)
        runner.progress.phase("down")
    return write(seen, folder)


def write(seen: Observation, folder: Path) -> Draft:
    """Write what a trial has shown. Raises BadInput when the folder cannot be written."""
    found = parts.of(seen) or [[]]
    names = [DESCRIPTION, *(re.sub(r"[^\w.-]", "-", f"app-{each[0].output.name}.toml") for each in found[1:])]
    keeps_state = any(each.needs_earlier_inputs and not each.output.is_table for part in found for each in part)
    described, texts, schemas = dict[str, Tables](), dict[str, str](), dict[str, bytes]()
    for name, part in zip(names, found, strict=True):
        described[name] = tables = _beginning(seen, [each for each in names if each != name])
        texts, schemas = _inputs(seen, tables, folder)
        comparison.describe(part, seen, tables)
        behaviour.describe(seen, tables, folder, keeps_state=keeps_state)
    descriptions = {name: each.text() for name, each in described.items()}
    try:
        (folder / SAMPLES).mkdir(parents=True, exist_ok=True)
        for target, data in schemas.items():
            (folder / target).write_bytes(data)
        for target, text in (texts | descriptions).items():
            files.write(folder / target, text)
    except OSError as error:
        raise BadInput(f"{folder}: cannot be written: {error.strerror}") from None
    choices = [it for name, each in described.items() for it in (*each.choices, *_refusal(folder, name))]
    written = [folder / each for each in (*descriptions, *sorted({*texts, *schemas}))]
    return Draft(files=written, descriptions=descriptions, choices=list(dict.fromkeys(choices)))


def _beginning(seen: Observation, others: Sequence[str]) -> Tables:
    tables = Tables()
    top = tables.of()
    top.note(
        "`onceproof init` wrote this file after starting the program once without faults. The comments say what it "
        "saw; please check them."
    )
    if others:
        top.note(f"The other outputs of the program need another model, so test {' and '.join(others)} as well.")
    name = re.sub(r"[^a-z0-9]+", "-", seen.start.folder.resolve().name.lower()).strip("-")[:40]
    top.set("name", name or "application")
    reads, writes = (", ".join(each) for each in ([e.topic for e in seen.sent], [e.name for e in seen.outputs]))
    top.set("about", f"It reads {reads}, and writes {writes or 'elsewhere'}."[:2_000])
    for path in (("app",), ("app", "compose"), ("app", "env"), ("workload",)):
        tables.of(*path)
    return tables


def _inputs(seen: Observation, tables: Tables, folder: Path) -> tuple[dict[str, str], dict[str, bytes]]:
    """Fill `[inputs]`, and return the texts and the schemas to write for them."""
    texts, schemas, loads = {}, dict[str, bytes](), dict[str, tuple[str, samples.Varied]]()
    for sent in seen.sent:
        table, file = tables.of("inputs", sent.topic), f"{SAMPLES}/{sent.topic}.jsonl"
        texts[file] = sent.samples.jsonl()
        if sent.preloaded:
            table.set("value", file)
            table.set("preload", True, "the first input names its keys, so it is taken for a table")
        else:
            name = re.sub(r"\W", "_", sent.topic).lower()
            name = (
                f"of_{name}_{len(loads)}"
                if name in loads or keyword.iskeyword(name) or not name.isidentifier()
                else name
            )
            loads[name] = file, sent.varied
            table.set("value", f"{LOAD}:{name}", "your samples, with new ids and keys")
        if seen.traffic.commits and sent.topic not in seen.assigned and seen.assigned:
            table.set("offsets", "none", "no group assigned it")
        if seen.partitions.get(sent.topic, PARTITIONS) != PARTITIONS:
            table.set("partitions", seen.partitions[sent.topic], "as the program created it")
        schemas |= sample_formats.describe(table, sent.samples, stem=f"{SAMPLES}/{sent.topic}", folder=folder)
    return {**texts, LOAD: samples.load_file(loads)}, schemas


def _refusal(folder: Path, name: str) -> list[str]:
    """Return why a run would refuse the description, as it may for a program with more topics than a run allows."""
    try:
        with chdir(folder):
            scenario.load(Path(name))
    except BadInput as error:
        return [str(error)]
    return []
