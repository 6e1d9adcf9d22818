"""Steps, or the requests around a finding, laid out as a sequence diagram that `page/sequence.svg.j2` draws.

The lifelines are the instances concerned, the coordinators, each with its broker, the leaders of the partitions, and
the stores. Rows are in the order of time and not to scale; each has its time in seconds since the run's start.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from onceproof.harness.record import requests
from onceproof.harness.record.events import Exited, RunDescribed, Started
from onceproof.report import commits, messages, steps
from onceproof.report.disturbed import DisturbedRequest
from onceproof.report.scene import Scene
from onceproof.report.steps import Step
from onceproof.report.stored_run import StoredRun

ROWS_MAX, WORKERS_MAX = 50, 4
_MARGIN_S, _COMMIT_S = 0.05, 1.0
WIDTH, _LEFT, _COLUMN_MIN, TOP, _CHARACTER = 1100, 64, 170, 58, 6.7  # in pixels
HEIGHTS = {"message": 38, "mark": 26, "gap": 30}
_HEADS = (steps.NETWORK, steps.KAFKA, messages.TRANSACTION, messages.GROUP, messages.LEADER, steps.STORE)


@dataclass(frozen=True, kw_only=True)
class Lifeline:
    """An instance, or a role with its brokers, at `x`."""

    x: int
    name: str
    brokers: str


@dataclass(frozen=True, kw_only=True)
class Row:
    """A `message` from `x` to `to`, a `mark`, or a `gap` for what is left out. `whole` is its text without cuts."""

    kind: str
    y: int
    time: str = ""
    x: int = _LEFT
    to: int = 0
    says: str
    whole: str
    answer: str = ""
    failed: bool = False


@dataclass(frozen=True, kw_only=True)
class Diagram:
    """A diagram with its size in pixels, and a sentence on what it shows."""

    about: str
    width: int
    height: int
    lifelines: Sequence[Lifeline]
    rows: Sequence[Row]


def of_requests(scene: Scene) -> Diagram | None:
    """Return the diagram of a scene's requests; None if its time is not known, or has no recorded request.

    Raises BadInput when a part of the run that it needs is damaged.
    """
    run, around = scene.run, _around(scene)
    if around is None:
        return None
    first, last, concerned = around
    begin, end = first - _MARGIN_S, last + _MARGIN_S
    recorded = requests.read(run.path, run.events, window=(run.start + begin, run.start + end)) or []
    stored = commits.with_causes(commits.between(run.commits, begin, end), run.commits)
    workers = sorted(concerned or {each.worker for each in recorded} | {it.worker for it in stored if it.worker >= 0})
    shown, described = workers[:WORKERS_MAX], run.events.first(RunDescribed)
    names = {name: role for role, name in described.names.items()} if described else {}
    arrows = messages.messages((each for each in recorded if each.worker in shown), lambda name: names.get(name, name))
    of_shown = [each for each in stored if each.worker in (-1, *shown)]
    of_stores = steps.of_commits(run, of_shown, scene.findings)
    found = [
        *(_step(each, run.start) for each in arrows),
        *(it for it in of_stores if of_shown or begin <= it.at <= end),
    ]
    if not found:
        return None
    sources = [f"worker-{each}" for each in shown]
    marks = [each for each in _marks(run, sources, scene.late) if begin <= each.at <= end]
    about = f"Requests from {first:.2f} to {last:.2f} s"
    about += f", of {len(shown)} of the {len(workers)} instances concerned" if workers != shown else ""
    return _laid_out(_bounded(steps.in_order([*found, *marks])), sources, about)


def of_steps(told: Sequence[Step], about: str = "") -> Diagram:
    """Return the steps of a story as a diagram, with the senders on the left. One `about` a trial may be long."""
    senders = sorted({each.who for each in told if each.whom} - {steps.NETWORK}, reverse=not about)
    return _laid_out(_bounded(told) if about else told, senders, about or "What led to it")


def _step(arrow: messages.Message, start: float) -> Step:
    return Step(
        at=arrow.at - start,
        says=arrow.says + f" ({', '.join(arrow.brokers)})" * (arrow.role == messages.LEADER),
        who=f"worker-{arrow.worker}",
        whom=arrow.role,
        nodes=arrow.brokers,
        api=arrow.api,
        answer=arrow.answer,
        answered=arrow.answered and arrow.answered - start,
        failed=arrow.failed,
        notable=arrow.takes_over,
    )


def _around(scene: Scene) -> tuple[float, float, set[int]] | None:
    """Return the first and the last time of the cause, or of the first sample, and the workers concerned."""
    if scene.cause_window:
        return *scene.cause_window, set(scene.causes[0].workers)
    if scene.samples and (at := scene.samples[0].get("committed_at")) is not None:
        return at - scene.run.start - _COMMIT_S, at - scene.run.start + _COMMIT_S, set()
    if not (scene.findings and scene.named):
        return None
    workers = {int(each.source.removeprefix("worker-")) for each in scene.named}
    return min(each.begin for each in scene.named), max(each.end for each in scene.named), workers


def _marks(run: StoredRun, workers: Collection[str], late: DisturbedRequest | None) -> Iterator[Step]:
    yield from (step for each in run.faults for step in steps.of_fault(run, each))
    lives = (it for it in run.events.without_transactions() if isinstance(it, Started | Exited))
    yield from steps.of_processes(run, (each for each in lives if each.source in workers))
    held = [each for each in run.disturbed if each.held and (each.sender in workers or each.path != "clients")]
    for each in {each.fault: each for each in filter(None, [*held, late])}.values():  # the last one of a fault
        says = f"the {each.api} that {each.sender} sent at {each.sent:.3f} reaches {each.receiver}, which {each.answer}"
        yield Step(at=each.arrived, says=says)


def _bounded(items: Sequence[Step]) -> Sequence[Step | int]:
    """Return at most ROWS_MAX rows, with the number of those that are left out in their place.

    The rows nearest to both ends, to a mark, to a failed request and to a take-over are kept.
    """
    if len(items) <= ROWS_MAX:
        return items
    ranks = [0 if not (it.whom or it.answer) else 1 if it.failed else 2 if it.notable else 3 for it in items]
    notable = sorted((index for index, rank in enumerate(ranks) if rank < 3), key=ranks.__getitem__)
    anchors = list(dict.fromkeys([0, len(items) - 1, *notable[: ROWS_MAX // 4]]))
    nearest = sorted(range(len(items)), key=lambda index: min(abs(index - anchor) for anchor in anchors))
    kept, rows = sorted(nearest[: ROWS_MAX - len(anchors) + 1]), list[Step | int]()
    for before, index in zip([-1, *kept], kept, strict=False):
        rows += [index - before - 1, items[index]] if index > before + 1 else [items[index]]
    return rows


def _lifeline_of(arrow: Step) -> tuple[str, str]:
    """Return the role and the broker of an arrow's head. The leaders share a lifeline, since Produce is folded."""
    return arrow.whom, "" if arrow.whom == messages.LEADER else "".join(arrow.nodes[:1])


def _laid_out(items: Sequence[Step | int], senders: Sequence[str], about: str) -> Diagram:
    brokers: dict[tuple[str, str], set[str]] = {(each, ""): set() for each in senders}
    arrows = [each for each in items if isinstance(each, Step) and each.whom]
    for arrow in sorted(arrows, key=lambda each: (_HEADS.index(each.whom) if each.whom in _HEADS else -1, each.nodes)):
        brokers.setdefault(_lifeline_of(arrow), set()).update(arrow.nodes)
    column = max(_COLUMN_MIN, (WIDTH - _LEFT) // max(1, len(brokers)))
    width = _LEFT + column * max(1, len(brokers))
    places = {key: _LEFT + column * index + (40 if index == 0 else column // 2) for index, key in enumerate(brokers)}
    rows, y = [], TOP
    for item in items:
        rows.append(row := _row(item, y, places, width))
        y += HEIGHTS[row.kind]
    lifelines = [Lifeline(x=places[key], name=key[0], brokers=", ".join(sorted(brokers[key]))) for key in brokers]
    return Diagram(about=about, width=width, height=y, lifelines=lifelines, rows=rows)


def _row(item: Step | int, y: int, places: dict[tuple[str, str], int], width: int) -> Row:
    if isinstance(item, int):
        says = f"{item:,} row{'' if item == 1 else 's'} left out"
        return Row(kind="gap", y=y, says=says, whole=says)
    mark = Row(kind="mark", y=y, time=f"{item.at:.3f}", says=_cut(item.text, width - _LEFT), whole=item.text)
    if not item.whom:
        return mark
    x, answer = places[item.who, ""], f"; {item.answer}" * bool(item.answer)
    return replace(
        mark,
        kind="message",
        x=x,
        to=places[_lifeline_of(item)],
        says=_cut(item.says, width - x),
        answer=_cut(item.answer, width - x),
        whole=f"{item.who} to the {item.whom}: {item.says}{answer}" if item.nodes else item.text,
        failed=item.failed,
    )


def _cut(text: str, pixels: int) -> str:
    most = int(pixels / _CHARACTER) - 4
    return text if len(text) <= most else f"{text[: most - 1]}…"
