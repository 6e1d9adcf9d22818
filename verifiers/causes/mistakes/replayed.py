"""What a replay of the model has shown of wrong rows (`Finding.ranges`), where no request shows more."""

from collections.abc import Collection, Sequence
from functools import partial

import pyarrow.compute as pc

from onceproof.harness.record import provenance
from onceproof.harness.record.events import FaultBegins, FaultHealed
from onceproof.harness.record.results import Happened, InputRange
from onceproof.verifiers.causes import episode_evidence
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run
from onceproof.verifiers.causes.replay_words import main_ranges, says
from onceproof.verifiers.evidence import lost_state, stretches
from onceproof.verifiers.evidence.stretches import Start
from onceproof.verifiers.evidence.tables import Tables

_NEAR = 5  # offsets; the inputs at the end of a range may leave no trace


def _start_at(run: Run, ranges: Sequence[InputRange]) -> Start | None:
    """Return the start of a process at the beginning of a repeated range, or behind the end of another."""
    for each in ranges:
        index, at = (
            run.facts.input_index(each.topic, each.partition),
            each.first if each.happened == "repeated" else each.last + 1,
        )
        for start in stretches.restarts(run.facts):
            if start.partition == index and abs(start.offset - at) <= _NEAR:
                return start
    return None


def _began(run: Run, start: Start) -> str:
    where = f"{run.partition(start.partition)} at offset {start.offset}"
    return f"At {run.time(start.at)}, {start.process} began to read {where}."


def _episode(run: Run, finding: Finding, *, happened: Collection[Happened]) -> Episode | None:
    if not (ranges := main_ranges(finding)) or ranges[0].happened not in happened:
        return None
    if ranges[0].happened == "overwritten":
        return Episode(says(run, finding), [], [])
    times = [it.at for kind in (FaultBegins, FaultHealed) for it in run.facts.events.of(kind, fault=ranges[0].fault)]
    if (start := _start_at(run, ranges)) is not None:
        return Episode(f"{says(run, finding)} {_began(run, start)}", [start.process], [*times, start.at])
    return Episode(says(run, finding) + f" The nearest fault is {ranges[0].fault}." * bool(times), [], times)


def _forgotten(run: Run, finding: Finding) -> Episode | None:
    """A state that begins anew at each restart changes the outputs of most of a finding, and little else."""
    numbers = [each.get("number") for each in finding.samples]
    if (
        not isinstance(run.facts, Tables)
        or finding.cls == "wrong-aggregate"
        or not lost_state.gives(run.facts, numbers)
    ):
        return None
    start = stretches.restarts(run.facts)[0]
    text = (
        "State was lost at a restart, wholly or since its last snapshot: the wrong outputs are those that depend on "
        "earlier inputs."
    )
    return Episode(f"{text} {_began(run, start)}", [start.process], [start.at])


def _behind_a_snapshot(run: Run, finding: Finding) -> Episode | None:
    """Inputs that have their outputs, and are missing from the state after a restart, came after its last snapshot."""
    ranges = main_ranges(finding)
    if not ranges or ranges[0].happened != "dropped" or (start := _start_at(run, ranges)) is None:
        return None
    sink = run.facts.role(finding.samples[0]["topic"])
    were_processed = all(_has_outputs(run, sink, inputs) for inputs in ranges)
    if not were_processed:
        return None
    text = "State was restored from an older snapshot: inputs that have their outputs are missing from later totals."
    return Episode(f"{text} {_began(run, start)}", [start.process], [start.at])


def _has_outputs(run: Run, sink: str, inputs: InputRange) -> bool:
    """Whether most of them have an output. The application may filter some."""
    index = run.facts.input_index(inputs.topic, inputs.partition)
    assert index is not None
    first = provenance.packed_place(index, inputs.first)
    last = provenance.packed_place(index, inputs.last)
    inside = (pc.field("topic") == sink) & (pc.field("input") >= first) & (pc.field("input") <= last)
    return 2 * len(run.log.outputs.filter(inside)["input"].unique()) > inputs.inputs


def _lost_state(run: Run, finding: Finding) -> Episode | None:
    return _forgotten(run, finding) or _behind_a_snapshot(run, finding)


def _lost_in_ranges(run: Run, finding: Finding) -> Episode | None:
    return _episode(run, finding, happened=["forgotten"]) or episode_evidence.state_lost_at_restart(run, finding)


def _reapplied(run: Run, finding: Finding) -> Episode | None:
    return _episode(run, finding, happened=["repeated"]) or episode_evidence.repeats_after_restart(run, finding)


MISTAKES = (
    Mistake(
        name="state-lost",
        about="The model reproduces the wrong outputs if it forgets the inputs that came before a restart.",
        advice="Save the state together with the position, and restore both before the first input is read.",
        explains=("wrong-aggregate", "lost", "duplicate", "phantom", "corrupted"),
        precedence=450,
        finding=_lost_state,
        otherwise=_lost_in_ranges,
    ),
    Mistake(
        name="older-value-wins",
        about="Keys have the row of an older input, and the newer inputs that are missing are scattered instead of "
        "consecutive.",
        advice="Keep the newest change of each key in a batch, and update a row only if its version is older.",
        explains=("wrong-aggregate", "lost"),
        precedence=460,
        finding=episode_evidence.overwrite_in_batch,
        otherwise=partial(_episode, happened=["overwritten"]),
    ),
    Mistake(
        name="inputs-dropped",
        about="The model reproduces the wrong rows if a range of inputs, or their outputs, is left out.",
        advice="Record progress only after the rows are written, and retry a failed write.",
        explains=("wrong-aggregate",),
        precedence=470,
        otherwise=partial(_episode, happened=["dropped", "unwritten"]),
    ),
    Mistake(
        name="inputs-reapplied",
        about="The model reproduces the wrong rows if it gets a range of inputs twice.",
        advice="Save the position, which is the last offset plus one, in the same transaction as the rows. In that "
        "transaction, skip inputs below the saved position, because a paused instance may write after its successor.",
        explains=("wrong-aggregate",),
        precedence=480,
        otherwise=_reapplied,
    ),
)
