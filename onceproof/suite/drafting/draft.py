"""Draft a description: try the program, describe what it did, judge the trial by that, and write the files."""

import logging
import os
import re
import tomllib
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import chdir, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from onceproof.harness.base import connect_calls
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.text import counted
from onceproof.harness.episodes import amounts, blind_spots, promises, words
from onceproof.harness.episodes.effect import on
from onceproof.harness.episodes.fields import repeats_a_key
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.model.applications.effects import EpisodesSpec
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.suite.drafting import (
    behaviour,
    built_in_database,
    change_events,
    effect_questions,
    endpoints,
    http_apis,
    learned,
    order_questions,
    rehearsing,
    sample_summary,
    servers,
    trial,
)
from onceproof.suite.drafting.endpoints import SAMPLES
from onceproof.suite.drafting.observation import Observation
from onceproof.suite.drafting.questions import Answers, Question
from onceproof.suite.drafting.recorder.session import Recorder
from onceproof.suite.drafting.rehearsing import LOG
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.start import Start, with_placeholders
from onceproof.suite.drafting.text import Tables
from onceproof.suite.execution.runner import Runner

DESCRIPTION = "app.toml"
_SENTENCE_MAX = 2_000
_RECORDED_STAGES_MAX = 3  # the command takes the place of a fourth


@dataclass(frozen=True, kw_only=True)
class Draft:
    """The files that were written, the text of the description, and its open questions.

    `judgement` says what the description makes of the trial. `refusal` is why a run would not take it, if so.
    A run needs the `unset` variables, which stand for secrets.
    """

    files: Sequence[Path]
    text: str
    questions: Sequence[Question]
    judgement: Sequence[str]
    refusal: str
    unset: Sequence[str] = ()


def refuse_existing(folder: Path) -> None:
    """Raise BadInput if a draft would overwrite a file."""
    for name in (DESCRIPTION, SAMPLES):
        if (folder / name).exists():
            raise BadInput(f"{folder / name}: it already exists; allowed: a folder without {DESCRIPTION} and {SAMPLES}")
    if folder.exists() and not folder.is_dir():
        raise BadInput(f"{folder}: not a folder; allowed: a folder, which need not exist")


def observe(
    runner: Runner,
    start: Start,
    given: Sequence[Samples],
    folder: Path,
    recorder: Recorder | None = None,
    say: Callable[[str], None] = lambda _: None,
) -> Observation:
    """Try a program with a runner that the caller closes. Raises BadInput and HarnessError as `trial.observe` does.

    A `recorder` adds its samples to the given ones, and `say` gets them.
    """
    if start.is_guarded and (obstacle := connect_calls.obstacle(redirects=False)):
        logging.getLogger(__name__).warning(
            "this machine cannot watch connections (%s), so your program can reach any server", obstacle
        )
        start = replace(start, connections="any")
    start = replace(start, can_redirect=not connect_calls.obstacle(redirects=True))
    start = built_in_database.for_stages(start)
    start = http_apis.with_endpoints(with_placeholders(servers.with_services(start)))
    if recorder:
        _refuse_unless_recordable(start)
        with runner.progress:
            start, recorded, notes = trial.record(runner, start, recorder, folder / LOG)
        say("\n".join([*map(sample_summary.text, recorded), *notes]))
        given = [*recorded, *given]
    with runner.progress:
        return trial.observe(runner, start, given, folder / LOG)


def _refuse_unless_recordable(start: Start) -> None:
    if obstacle := connect_calls.obstacle(redirects=True):
        raise BadInput(f"--record: this machine cannot lead connections elsewhere ({obstacle}); allowed: --sample FILE")
    if start.compose or len(start.stages) > _RECORDED_STAGES_MAX:
        raise BadInput(f"--record: allowed only with a command after --, or with up to {_RECORDED_STAGES_MAX} stages")


def write(
    seen: Observation, folder: Path, answers: Answers, say: Callable[[str], None], runner: Runner | None = None
) -> Draft:
    """Show what a trial has taught, ask its questions, and write the draft. Raises BadInput.

    With a `runner`, the draft is rehearsed.
    """
    tables, named_files = _describe(seen, folder, answers, say)
    _list_questions(tables, answers)
    _write_files(folder, named_files)
    judgement, refusal = _judge_by(tables.text(), seen, folder)
    _write_files(folder, {DESCRIPTION: tables.text().encode()})
    if runner and not refusal and _can_be_rehearsed(seen, answers):
        with _kept_if_interrupted(folder / DESCRIPTION, say):
            report = rehearsing.rehearse(runner, seen, tables, folder / DESCRIPTION, answers)
        judgement += report.lines
        refusal = report.refusal
        _list_questions(tables, answers)
        _write_files(folder, {DESCRIPTION: tables.text().encode()})
    written = [folder / name for name in (DESCRIPTION, *sorted(named_files))]
    unset = [name for name in tables.secrets if name not in os.environ]
    unset += [name for samples in seen.inputs.values() for name in samples.secrets]
    return Draft(
        files=written, text=tables.text(), questions=answers.open, judgement=judgement, refusal=refusal, unset=unset
    )


@contextmanager
def _kept_if_interrupted(description: Path, say: Callable[[str], None]) -> Iterator[None]:
    text = description.read_text()
    try:
        yield
    except KeyboardInterrupt:
        description.write_text(text)
        say(f"written, but not rehearsed: {description}")
        raise


def _can_be_rehearsed(seen: Observation, answers: Answers) -> bool:
    """Files that the trial has left would mislead a run."""
    return seen.experiment.load is not None and all(question.name != "files" for question in answers.open)


def _list_questions(tables: Tables, answers: Answers) -> None:
    if answers.open:
        texts = [words.shortened(question.line, _SENTENCE_MAX) for question in answers.open]
        tables.of("effects").set("questions", texts, "CHOOSE: answer each of these, and then remove it from the list")


def _describe(
    seen: Observation, folder: Path, answers: Answers, say: Callable[[str], None]
) -> tuple[Tables, dict[str, bytes]]:
    """Return the tables of the description, and the files that they name."""
    waivers = dict.fromkeys(endpoints.own_topics(seen), "The program created this topic for its own use.")
    waivers |= dict.fromkeys(seen.start.waivers, "You left it out with --waive.")
    given = Promises(default=seen.start.guarantee, guarantees=seen.start.guarantees, waivers=list(waivers))
    questions = list(change_events.questions(seen.experiment, waivers))
    questions += effect_questions.of_stored_offsets(seen.experiment, given)
    # While they are in question, nothing else asks about them.
    positions = [*change_events.positions(seen.experiment), *seen.experiment.offset_waivers]
    given = replace(given, waivers=[*waivers, *positions])
    if lines := list(learned.lines(seen.experiment, given, seen.operations)):
        say("\n".join(["What each sample caused. Please check it, since every run takes this for right:", *lines, ""]))
    tables = _beginning(seen)
    servers.describe(seen.start, tables, folder)
    named_files = endpoints.describe_inputs(seen, tables, folder, answers)
    disposable = Tables()
    for question in (*questions, *servers.questions(seen), *effect_questions.of_emptied_tables(seen, given)):
        answers.decide(question, disposable)
    waivers |= disposable.of("effects", "waive").keys
    given = replace(given, waivers=[*waivers, *positions])
    endpoints.describe_outputs(seen, tables, answers, given.waivers)
    change_events.describe_mirrors(seen.experiment, tables, answers, given.waivers)
    if seen.experiment.settle_s != EpisodesSpec().settle_s:
        tables.of("episodes").set("settle_s", seen.experiment.settle_s, "some effects came seconds after their input")
    endpoints.describe_steps(seen, tables)
    tables.of("effects").set("complete", True, "all that the program writes must be compared or waived")
    for name, reason in waivers.items():
        tables.of("effects", "waive").set(name, reason)
    behaviour.describe(seen, tables, folder, answers)
    for question in (*effect_questions.of_giving_up(seen), *effect_questions.of_experiment(seen.experiment, given)):
        answers.decide(question, tables)
    answered = replace(given, waivers=[*tables.of("effects", "waive").keys, *positions])
    for question in effect_questions.of_samples(seen.experiment, answered):
        answers.decide(question, tables)
    for question in effect_questions.of_late_work(seen, answered):
        answers.decide(question, tables)
    if seen.swaps:
        latest = [name for name in tables.below("outputs") if "latest" in tables.of("outputs", name).keys]
        for question in order_questions.of_swaps(seen.swaps, replace(answered, latest=latest)):
            answers.decide(question, tables)
    return tables, named_files


def _beginning(seen: Observation) -> Tables:
    tables = Tables()
    top = tables.of()
    top.note(
        "`onceproof init` wrote this file after trying the program without faults. The comments say what it saw; "
        "please check them."
    )
    name = re.sub(r"[^a-z0-9]+", "-", _project_folder(seen.start.folder.resolve()).name.lower()).strip("-")[:40]
    top.set("name", name or "application")
    writes = ", ".join(name for name in seen.written if name not in seen.source_tables) or "elsewhere"
    reads = (f"the requests of {name}" if name in seen.ports else name for name in seen.inputs)
    top.set("about", words.shortened(f"It reads {', '.join(reads)}, and writes {writes}.", _SENTENCE_MAX))
    if seen.start.kafka:
        tables.of("cluster").set("version", seen.start.kafka, "the release on which it was tried")
    for path in (("app",), ("app", "compose"), ("app", "env"), ("workload",)):
        tables.of(*path)
    return tables


def _project_folder(working: Path) -> Path:
    return working.parent if working.name == "src" else working


def _write_files(folder: Path, contents: Mapping[str, bytes]) -> None:
    try:
        (folder / SAMPLES).mkdir(parents=True, exist_ok=True)
        for name, data in contents.items():
            (folder / name).write_bytes(data)
    except OSError as error:
        raise BadInput(f"{folder}: cannot be written: {error.strerror}") from None


def _judge_by(text: str, seen: Observation, folder: Path) -> tuple[list[str], str]:
    """Return what a description makes of the trial, or else why a run would refuse it."""
    try:
        with chdir(folder):
            described = scenario.parse(tomllib.loads(text), where=DESCRIPTION)
    except BadInput as error:
        return [], str(error)
    return list(_judgement(described, seen)), ""


def _judgement(described: Scenario, seen: Observation) -> Iterator[str]:
    if (load := seen.experiment.load) is None:
        return
    promised = promises.of_scenario(described)
    standard, found = load.judge(promised)
    if found.differences:
        differences = counted(len(found.differences), "difference")
        example = words.contrast(found.differences[0])
        yield f"Without any fault, the outputs had {differences} from what is expected. For example, {example}."
    else:
        yield f"By this description, all {len(load.copies)} copies of your samples had the expected effects."
    tables = [output.name for output in load.last if output.is_table]
    for table in sorted(standard.outputs.intersection(tables).difference(standard.reads)):
        states = [on(table, effects) for effects in standard.beginnings]
        for column in () if promised.waives(table) else sorted(_counts_of_writes(states)):
            yield (
                f"{table}.{column} rises by 1 with each write, so a repeated input is a finding there. If it is only a "
                f'version, add "{table}.{column}" to [effects.waive].'
            )
    for says in blind_spots.of_standard(standard, promised, tables, repeats_a_key=repeats_a_key(seen.experiment.steps)):
        yield f"blind spot: {says}"
    for says in blind_spots.of_swaps(seen.swaps.differing(promised) if seen.swaps else (), standard, promised):
        yield f"blind spot: {says}"


def _counts_of_writes(states: amounts.States) -> set[str]:
    """Return the fields that each of several steps raises by 1, in rows that have further data."""
    of_steps = [move for of_step in amounts.moves_by_step(states) for move in of_step.items()]
    rows = [row for state in states for row in state if row.key and len(row.cells) > len(row.key_cells) + 1]
    counting = {path for row in rows for path, amount in row.amounts.items() if amount > 1}
    return counting - {path for (_, path), move in of_steps if move != 1}
