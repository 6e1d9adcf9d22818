"""The questions that the effects of the trial raise. A mistake and a design look alike in all of them."""

from collections.abc import Iterator
from dataclasses import replace
from glob import escape
from itertools import combinations
from typing import NamedTuple

from onceproof.harness.base import listening
from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes import words
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import STATUS, Effect, differing_fields, field_of
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.model.applications.effects import is_waived
from onceproof.harness.model.stores.databases import is_sqlite_file
from onceproof.suite.drafting import learned
from onceproof.suite.drafting.experiment.conduct import Experiment, Load
from onceproof.suite.drafting.experiment.fit import without_marks
from onceproof.suite.drafting.learned import Caused
from onceproof.suite.drafting.observation import Observation
from onceproof.suite.drafting.questions import Question, Setting, together, waiver

INDEPENDENT = (Setting(("episodes",), "independent", True, "a run reports this as a bug"),)
FIELDS_MAX = 4  # with more, it is no longer the same row with some fields changed
DIFFERS_WITHOUT_FAULTS = "It differs between episodes without faults."
_RACE = " Sent one at a time they were right, so this may be a race or a mistake in a batch."
_QUERY = 'describe the outputs with a query, as the manual does under "When episodes do not fit"'
_RARE_SHARE = 0.5  # of the episodes; a field that is drawn, or counts on, differs in more


class _Cause(NamedTuple):
    """A race or a draw in a few `episodes`, which may leave its traces in several outputs."""

    episodes: set[int]
    evidence: str
    questions: list[Question]

    def explains(self, episodes: set[int]) -> bool:
        """Return whether another output differs in some of its episodes, or in all of them and others."""
        return episodes <= self.episodes or episodes >= self.episodes

    def as_question(self) -> Question:
        """Return one question in place of all."""
        if len(self.questions) == 1:
            return self.questions[0]
        names = words.listed(setting.key for question in self.questions for setting in question.if_yes or ())
        text = f"{self.evidence} They differ elsewhere too. Is that intended, so that {names} may be left out?"
        return together("differences", text, self.questions)


def of_experiment(experiment: Experiment, promises: Promises) -> Iterator[Question]:
    """Yield the questions about copies that differ, given what the user has promised or waived so far."""
    if experiment.load is None or experiment.fit is None:
        return
    asked = set()
    lenient = promises
    standard, found = experiment.load.judge(lenient)
    causes: list[_Cause] = []
    while found.differences:
        output = found.differences[0].output
        asked.add(output)
        question, lenient = _of_difference(experiment.load, found, lenient)
        is_waiver = all(setting.table[0] == "effects" for setting in question.if_yes or ())
        episodes = set(_damaged(found, output))
        if not (is_waiver and 0 < len(episodes) < _RARE_SHARE * len(experiment.load.copies)):
            yield question
        elif cause := next((cause for cause in causes if cause.explains(episodes)), None):
            cause.questions.append(question)
        else:
            causes.append(_Cause(episodes, _evidence(experiment.load, found, output), [question]))
        standard, found = experiment.load.judge(lenient)
    yield from (cause.as_question() for cause in causes)
    of_copies = {without_marks(effect) for effect in standard.known}
    wrong = (
        total
        for total in sorted(experiment.fit.wrong)
        if not (total.effect in of_copies and promises.guarantee(total.effect.output) == "at-least-once")  # a repeat
    )
    for output, totals in grouped((total.effect.output, total) for total in wrong).items():
        if output not in asked and not lenient.waives(output):
            yield Question(
                name=output,
                text=f"Copies with new ids do not change {output} as the samples did, which wrote "
                f"({words.of_effect(totals[0].effect)}). May it be left out? If not, {_QUERY}.",
                if_yes=[waiver(escape(output), "Copies of the samples do not change it as the samples do.")],
                if_no=None,
            )


def of_giving_up(seen: Observation) -> Iterator[Question]:
    """Yield one that no answer closes, if no copies could be tried. It says what to try next."""
    experiment = seen.experiment
    if experiment.load is not None and experiment.fit is not None:
        return
    if experiment.refusal:
        text = (
            f"The program failed on each copy of the samples with new ids ({experiment.refusal:.300}). If an id must "
            "exist first, add a sample that creates it. If the program ends when it has read all inputs, remove this "
            f"question, since a run starts it again. Otherwise, {_QUERY}."
        )
        yield Question(name="rename", text=text, if_yes=None, if_no=None)
    else:
        text = f"The samples changed no topic and no table. {_next_to_try(seen)}."
        yield Question(name="outputs", text=text, if_yes=None, if_no=None)


def _next_to_try(seen: Observation) -> str:
    files = sorted(seen.footprint.kept_files(seen.start.folder.resolve())) if seen.start.is_process else []
    if database := next(filter(is_sqlite_file, files), None):
        return f"It writes to {database}, so pass it {{database_file}} in place of that path"
    if unread := [name for name, spec in seen.start.dependencies if not spec.kind_name]:
        return f"If it writes to {unread[0]}, give --dependency a URL such as redis://HOST:PORT"
    if seen.calls:
        return f"If it writes to {listening.joined(*seen.calls[0])}, give that URL with --dependency"
    if files:
        return f'If {files[0]} has its results, pass it {{file:output}}, with file = "jsonl" in [outputs.output]'
    return f"Check that it can use them{seen.last_words}. If it writes only when a window closes, {_QUERY}"


def _of_difference(load: Load, found: Outcome, promises: Promises) -> tuple[Question, Promises]:
    """Return the least that must be given up for the first output that differs, and the promises without that."""
    output = found.differences[0].output
    evidence = _evidence(load, found, output)
    *narrow, whole = _weakenings(load, found, output, promises)
    curing = (
        option for option in narrow if all(left.output != output for left in load.judge(option[1])[1].differences)
    )
    question, weaker = next(curing, whole)
    return replace(question, text=f"{evidence} {question.text}", if_no=INDEPENDENT), weaker


def _damaged(found: Outcome, output: str) -> dict[int, str]:
    """Return the mode of each episode that differs in an output."""
    return {copy.episode: copy.mode for copy, difference in found.damages if difference.output == output}


def _evidence(load: Load, found: Outcome, output: str) -> str:
    damaged = _damaged(found, output)
    contrast = words.contrast(found.differences[0])
    if not damaged:
        return f"Without any fault, {contrast}."
    is_race = set(damaged.values()) == {"burst"}
    return f"Without any fault, {contrast}, in {len(damaged)} of {len(load.copies)} copies.{_RACE * is_race}"


def _weakenings(load: Load, found: Outcome, output: str, promises: Promises) -> Iterator[tuple[Question, Promises]]:
    """Yield what might be intended, the narrowest first."""
    table = ("outputs", output)
    differences = [difference for difference in found.differences if difference.output == output]
    records = [record for topic in load.last if topic.name == output and not topic.is_table for record in topic.items]
    if any(isinstance(difference, Difference) and difference.cls == "reordered" for difference in differences):
        text = "May the records of one key come in any order?"
        question = Question(name=f"{output}.order", text=text, if_yes=[Setting(table, "order", "none")])
        yield question, replace(promises, unordered=[*promises.unordered, output])
    if records and all(record["key"] is not None for record in records):
        text = "Is it a topic of updates, of which only the last record of each key counts?"
        question = Question(name=f"{output}.latest", text=text, if_yes=[Setting(table, "latest", True)])
        yield question, replace(promises, latest=[*promises.latest, output])
    fields = sorted({name for difference in differences for name in words.waivers_for(difference)} - {output})
    options = [[name] for name in fields[:FIELDS_MAX]]
    options += [fields] if 1 < len(fields) <= FIELDS_MAX else []
    for names in [*options, [output]]:
        patterns = [name if "*" in output else escape(name) for name in names]
        question = Question(
            name=names[0],
            text=f"Is that intended, so that {' and '.join(names)} may be left out?",
            if_yes=[waiver(pattern, DIFFERS_WITHOUT_FAULTS) for pattern in patterns],
        )
        yield question, replace(promises, waivers=[*promises.waivers, *patterns])


def of_stored_offsets(experiment: Experiment, promises: Promises) -> Iterator[Question]:
    """Yield one for each table with Kafka's offsets. A count of the records of each partition would look the same."""
    for stored in experiment.stored_offsets:
        if not is_waived(promises.waivers, stored.table, stored.offset[0]):
            example = ", ".join(f"{column}={value}" for column, value in (stored.partition, stored.offset))
            yield Question(
                name=f"{stored.table}.offsets",
                text=f"{stored.table} has the offsets of the input ({example}), which differ between copies. May "
                f"{' and '.join(stored.names)} be left out?",
                if_yes=[waiver(pattern, "It has Kafka's offsets.") for pattern in stored.waivers],
                if_no=None,
            )


def of_emptied_tables(seen: Observation, promises: Promises) -> Iterator[Question]:
    """Yield those about tables whose rows were deleted again, although no topic got anything."""
    for table in () if seen.topics else seen.experiment.original.after:
        if table.has_had_rows and not table.items and not promises.waives(table.name):
            yield Question(
                name=f"{table.name}.deleted",
                text=f"It deletes the rows of {table.name} again, so a lost or repeated insert there cannot be judged. "
                "If it is an outbox, draft again with its relay or connector as a --stage. May it be left out?",
                if_yes=[waiver(escape(table.name), "Its rows are deleted at once, and nothing here reads them.")],
                if_no=None,
            )


def of_late_work(seen: Observation, promises: Promises) -> Iterator[Question]:
    """Yield the question whether work that stays half done is a finding, if a row could hold such work."""
    outputs = sorted(name for name in seen.experiment.outputs if not promises.waives(name))
    stored = [output for output in seen.experiment.original.after if output.name in outputs and not output.answers]
    if len(stored) > 1 and any(output.is_table for output in stored):
        yield Question(
            name="late-work",
            text=f"It writes {words.listed(output.name for output in stored)}. If a fault leaves only some of them "
            "written, may a job or a time-out of yours finish that more than a minute later? Until you say no, work "
            "that stays half done is unknown, and no finding.",
            if_yes=(),
            if_no=[Setting(("episodes",), "always_finishes", True)],
            if_unanswered=(),
        )


def of_samples(experiment: Experiment, promises: Promises) -> Iterator[Question]:
    """Yield the questions about what every copy does alike."""
    caused = learned.of_samples(experiment, promises)
    if idle := [step for step, effects in enumerate(caused) if effects.is_nothing]:
        statuses = [effect.cells[STATUS] for step in idle for effect in caused[step].added if STATUS in effect.cells]
        response = f" but the response {' or '.join(dict.fromkeys(statuses))}" if statuses else ""
        yield Question(
            name="without-effect",
            text=f"{words.of_samples(idle).capitalize()} caused nothing{response}. A filter or a rejection does that, "
            "but so does a swallowed error or a deduplication by the wrong key. Is it intended?",
            if_yes=[Setting(("episodes",), "without_effect", [step + 1 for step in idle])],
            if_no=None,
        )
    twins = ((one.output, (step, one, other)) for step, effects in enumerate(caused) for one, other in _twins(effects))
    for output, [(step, one, other), *_] in grouped(twins).items():
        if promises.guarantee(output) != "at-least-once":
            yield Question(
                name=f"{output}.twice",
                text=f"Sample {step + 1} wrote nearly the same to {output} twice: {words.of_effect(one)}; and "
                f"{words.of_effect(other)}. No run can find a duplicate that every episode has. Is it intended?",
                if_yes=[],
                if_no=None,
            )


def _twins(caused: Caused) -> Iterator[tuple[Effect, Effect]]:
    """Yield the effects of a sample that are equal, or differ only in a number that counts them."""
    for one, other in combinations(caused.added, 2):
        if (one.output, one.key) == (other.output, other.key) and len(fields := differing_fields(one, other)) <= 1:
            texts = {text for effect in (one, other) for path, text in effect.cells.items() if field_of(path) in fields}
            if texts <= {"0", "1", "2", "true", "false"}:
                yield one, other
