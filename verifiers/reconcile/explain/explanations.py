"""What can have become of a record: each explanation has a name, its evidence, and its words.

A record gets the explanation of the strongest `Rank` whose evidence holds. Those of one rank exclude each other, so
their order does not matter. Only doubts can hold together, and then the first one is named.

Evidence is SQL over the columns that `accounts` has given a record, and over `{facts}` (`facts.py`). A name is a row of
the balance, and after a colon why.
"""

from dataclasses import dataclass
from enum import IntEnum

from onceproof.verifiers.reconcile.snapshot import (
    ABORTED,
    CARRIED,
    COMMITTED,
    NO_CONTENT,
    NO_ROW,
    PLAIN,
    REPORTED,
    TOMBSTONE,
    UNDECODABLE,
    UNSTABLE,
)


class Rank(IntEnum):
    """How strong an explanation is, the strongest first."""

    NOT_DUE = 0  # nothing is owed yet
    INDISTINCT = 1  # nothing tells which output is whose
    COMPLETE = 2  # it has its partner
    DECLARED = 3  # the user has said that it may lack one
    PROVED = 4  # it is known why it has none
    DOUBT = 5  # something may explain that
    WRONG = 6  # nothing does


@dataclass(frozen=True)
class Explanation:
    """`says` continues "3 inputs have …", and `remedy` is what would decide them; `reasons.py` fills both in.

    An `event` happens to a pipeline and is no trait of it, so `--accept` does not excuse the next one.
    """

    name: str
    rank: Rank
    evidence: str
    says: str = ""
    remedy: str = ""
    event: bool = False


SHORT = "undecided:short"  # one of these inputs is lost, so the row cannot be accepted
REMOVED = "lost:removed"
REMOVED_BEFORE = "expired:removed"  # its name in a state up to version 3
_CONTENT = "use --content to say what distinguishes them, and --shape to say how many outputs they should have"
_OPEN = f"status != {REPORTED}"  # a finding is not put in doubt by what happens later
_SHORT = (
    "{vague} AND lacks AND NOT shares AND expired <=> false AND cleaned <=> false AND NOT skipped AND NOT {thinned}"
)
_GONE = f"(was IN ('{REMOVED}', '{REMOVED_BEFORE}') OR status = {CARRIED} AND {{can_vanish}}) <=> true"
_TRUNCATED = f"(cut IS NOT NULL AND status = {COMMITTED})"
_REMOVED = f"({_GONE} AND (NOT differs OR {{comparable}}) AND NOT ({{damaged}} AND {_OPEN}))"
_EXPIRED = f"((expired AND NOT shown) <=> true AND NOT {_GONE} AND NOT {_TRUNCATED})"
_CLEANED = f"((cleaned AND NOT differs) <=> true AND NOT {_EXPIRED} AND NOT {_GONE} AND NOT {_TRUNCATED})"


def _as_before(*names: str) -> list[Explanation]:
    """A later increment no longer has the evidence that left these open, which is no reason to call them wrong."""
    return [Explanation(each, Rank.DOUBT, f"was = '{each}'") for each in names]


_AS_BEFORE = _as_before(
    "expired",
    *(f"undecided:{why}" for why in ("retention", "compaction", "moved", "forgotten", "without-id", "changed")),
    "undecided:repeated",
)

OF_INPUTS = (
    Explanation("aborted", Rank.NOT_DUE, f"status = {ABORTED}"),
    Explanation("in-flight", Rank.NOT_DUE, "{waits} AND NOT {overdue}"),
    Explanation("stalled", Rank.NOT_DUE, "{waits} AND {overdue} AND NOT {passed_unseen}"),
    Explanation("stalled:retention", Rank.NOT_DUE, "{waits} AND {overdue} AND {passed_unseen}"),
    Explanation("in-flight:held", Rank.NOT_DUE, "{held} AND NOT {overdue}"),
    Explanation("stalled:held", Rank.NOT_DUE, "{held} AND {overdue}"),
    Explanation(
        "undecided:no-content", Rank.INDISTINCT, "{no_content}", "no content at the place that --content names"
    ),
    Explanation(
        "undecided:deduplicated",
        Rank.INDISTINCT,
        "{vague} AND lacks AND shares",
        "no output in {output} except that of another input with the same id",
        "pass --shape one-per-id if that is right (a lost update is then missed), or --shape each if it is not",
    ),
    Explanation(
        SHORT,
        Rank.INDISTINCT,
        _SHORT,
        "ids that other inputs share, and too few outputs in {output}; each missing output is a lost input",
        _CONTENT,
    ),
    Explanation(
        "undecided:repeated",
        Rank.INDISTINCT,
        f"IF({{vague}}, NOT (lacks AND shares) AND NOT ({_SHORT}), {{uncounted}} AND lacks)",
        "ids that other inputs share, and nothing says which output in {output} belongs to which input, so a "
        "duplicate may hide a loss",
        _CONTENT,
    ),
    Explanation("matched", Rank.COMPLETE, "NOT lacks AND NOT replayed AND ({ran} OR most = 0)"),
    Explanation(
        "replayed",
        Rank.COMPLETE,
        "replayed",
        "no output in {output} except that of a copy which was sent later",
    ),
    Explanation(
        "erased",
        Rank.DECLARED,
        f"NOT differs AND (erased OR {{past_its_time}} AND ({_GONE} OR {{first_look}}))",
        "no output in {output}, as --erased or --erased-after allows",
    ),
    Explanation(REMOVED, Rank.PROVED, _REMOVED),
    Explanation(
        "undecided:truncated",
        Rank.PROVED,
        f"{_TRUNCATED} AND NOT {_GONE}",
        "no output in {output}, and the broker has dropped them; only their producer can send them again",
        event=True,
    ),
    Explanation(
        "expired",
        Rank.PROVED,
        _EXPIRED,
        "no output in {output}, from which retention has removed the records of that time",
        event=True,
    ),
    Explanation(
        "compacted",
        Rank.PROVED,
        _CLEANED,
        "no output in {output}, where compaction has removed it for a later record of its key",
    ),
    Explanation(
        "before-pipeline:declared",
        Rank.PROVED,
        f"skipped AND declared AND NOT (differs OR {_EXPIRED} OR {_CLEANED} OR {_GONE} OR {_TRUNCATED})",
        "no output in {output}, because the pipeline began later",
    ),
    Explanation(
        "undecided:open",
        Rank.DOUBT,
        f"{{damaged}} AND {_OPEN}",
        "no output in {output} yet, but it may still come: {kept}",
        "see --wait",
    ),
    Explanation(
        "undecodable",
        Rank.DOUBT,
        f"id IS NULL AND kind = {UNDECODABLE} AND NOT {{forwarded}}",
        "bytes that are not in the format of --format",
    ),
    Explanation(
        "without-id",
        Rank.DOUBT,
        f"id IS NULL AND kind != {UNDECODABLE} AND NOT {{forwarded}}",
        "no id at the place that --id names",
    ),
    Explanation(
        "undecided:no-match",
        Rank.DOUBT,
        "NOT {ran}",
        "no output, and no record of {output} has the id of any input",
        "if that topic has outputs, check the ids and the formats",
    ),
    Explanation(
        "undecided:retention",
        Rank.DOUBT,
        "expired IS NULL AND NOT shown OR was = 'stalled:retention'",
        "no output in {output}, which may be among the records that are gone from {cut}",
        "use a later --since to leave them out, or --retention-only if nothing but retention.ms removes records",
        event=True,
    ),
    Explanation(
        "undecided:compaction",
        Rank.DOUBT,
        "cleaned IS NULL AND NOT shown",
        "no output in {output}, where compaction may have removed it, under another key or as an old tombstone",
    ),
    Explanation(
        "undecided:delete",
        Rank.DOUBT,
        f"kind = {NO_ROW} OR {{by_last_content}} AND kind = {PLAIN} AND digest = {NO_CONTENT} AND NOT differs",
        "no content, and nothing says whether that means a delete in {output}",
        "set `deleted` in a model to the column that says so",
    ),
    Explanation(
        "undecided:contents",
        Rank.DOUBT,
        f"differs AND kind != {TOMBSTONE} AND NOT {{comparable}}",
        "content that differs from the last output of their id, but the pipeline may have changed it on purpose",
        "use --content to say which field to compare",
    ),
    *_AS_BEFORE,
    Explanation(
        "before-pipeline",
        Rank.DOUBT,
        "skipped AND NOT differs",
        "no output in {output}, and the pipeline may have started at a later offset",
        "use --began to say when it first ran; earlier inputs are then not judged",
        event=True,
    ),
    Explanation("undecided:deduplicated", Rank.DOUBT, "shares"),
    Explanation(
        "undecided:moved",
        Rank.DOUBT,
        f"{{moved}} AND {_OPEN}",
        "a different last value in {output}, but keys have moved to other partitions, whose tombstones may be gone",
    ),
    Explanation(
        "undecided:forgotten",
        Rank.DOUBT,
        f"{{forgot}} AND {_OPEN}",
        "no output in {output}, unless an earlier input with that id had one, which has expired or passed --horizon",
    ),
    Explanation("undecided:open", Rank.DOUBT, f"{{kept}} AND {_OPEN}"),
    Explanation(
        "undecided:detour",
        Rank.DOUBT,
        f"on_detour IS NULL AND {_OPEN}",
        "no output in {output}, but records from the same time, whose ids are unknown, are waiting in {detours}",
        "raise --wait, or use --unrelated if that topic belongs to another pipeline",
    ),
    Explanation(
        "undecided:changed",
        Rank.DOUBT,
        f"{{changed}} AND {_OPEN}",
        "no output with the same value in {output}, only one with a different value",
        "use --content to say which field to compare",
    ),
    Explanation(
        "undecided:without-id",
        Rank.DOUBT,
        f"{{among_nameless}} AND {_OPEN}",
        "no output in {output}, unless it is one of the outputs that have no id",
    ),
    Explanation(
        "undecided:window",
        Rank.DOUBT,
        "{straddles}",
        "no output in {output}, unless the missing output belongs to an input with the same id outside the examined "
        "range",
        _CONTENT,
    ),
    Explanation("lost", Rank.WRONG, "lacks"),
)

_OF_ABORTED = "(extra > pending AND extra <= pending + aborted_most AND (inputs = 0 OR {reads_aborted})) <=> true"
_INPUT_EXPIRED = f"((expired AND {{excusable}}) <=> true AND NOT {_OF_ABORTED})"
_INPUT_CLEANED = f"((cleaned AND {{excusable}}) <=> true AND NOT {_OF_ABORTED} AND NOT {_INPUT_EXPIRED})"
_ONLY_ABORTED = f"id IS NOT NULL AND inputs = 0 AND aborted > 0 AND NOT {_INPUT_EXPIRED} AND NOT {_INPUT_CLEANED}"

OF_OUTPUTS = (
    Explanation("stalled", Rank.NOT_DUE, f"status = {UNSTABLE} AND {{blocked}} AND {{overdue}}"),
    Explanation(
        "in-flight",
        Rank.NOT_DUE,
        f"IF(status = {UNSTABLE}, NOT ({{blocked}} AND {{overdue}}), extra BETWEEN 1 AND pending)",
    ),
    Explanation(
        "undecided:repeated",
        Rank.INDISTINCT,
        f"extra > 0 AND {{uncounted}} AND NOT {_OF_ABORTED}",
        "no matching input, but ids repeat, and another input with the same id may be gone",
        _CONTENT,
    ),
    Explanation("matched", Rank.COMPLETE, "extra = 0 AND NOT {corrupted}"),
    Explanation("corrupted", Rank.COMPLETE, "extra = 0 AND {corrupted}"),
    Explanation("aborted-input", Rank.PROVED, f"{_OF_ABORTED} OR {_ONLY_ABORTED}"),
    Explanation(
        "expired",
        Rank.PROVED,
        _INPUT_EXPIRED,
        "no input, and retention has removed the inputs of that time",
        event=True,
    ),
    Explanation(
        "compacted",
        Rank.PROVED,
        _INPUT_CLEANED,
        "no input, which compaction has removed for a later record of its key",
    ),
    Explanation(
        "undecodable",
        Rank.DOUBT,
        f"id IS NULL AND inputs = 0 AND kind = {UNDECODABLE}",
        "bytes that are not in the format of --output-format",
    ),
    Explanation(
        "without-id",
        Rank.DOUBT,
        f"id IS NULL AND inputs = 0 AND kind != {UNDECODABLE}",
        "no id at the place that --output-id names",
    ),
    Explanation(
        "undecided:retention",
        Rank.DOUBT,
        "expired IS NULL AND {excusable}",
        "no matching input, which may have expired",
        "use a later --since to leave them out",
        event=True,
    ),
    *_AS_BEFORE,
    Explanation(
        "expired:undated",
        Rank.DOUBT,
        "inputs = 0 AND {before_window}",
        "no input and no timestamp, and retention has removed at least as many inputs; use --output-time to say "
        "where their time is",
    ),
    Explanation(
        "without-input",
        Rank.DOUBT,
        "inputs = 0",
        "an id that no input has, which suggests another producer, a wrong id or a missed delete",
    ),
    Explanation(
        "undecided:window",
        Rank.DOUBT,
        "{straddles} AND {vague}",
        "no matching input, and inputs with the same id are both inside and outside the examined range",
        _CONTENT,
    ),
    Explanation("duplicate", Rank.WRONG, "true"),
)
EVENTS = sorted({each.name for each in (*OF_INPUTS, *OF_OUTPUTS) if each.event})


def worded(name: str, *, inputs: bool) -> Explanation | None:
    """Return the explanation of this name that has words; None if it needs none."""
    return next((each for each in (OF_INPUTS if inputs else OF_OUTPUTS) if each.name == name and each.says), None)
