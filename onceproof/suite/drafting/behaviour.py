"""The keys of `[app]` and `[workload]` that follow from what a program did."""

import os
import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from onceproof.harness.base import listening
from onceproof.harness.base.text import counted
from onceproof.harness.episodes import words
from onceproof.harness.model.applications.effects import OBJECTS, UNFED_INPUTS
from onceproof.harness.record import memberships
from onceproof.suite.drafting import built_in_database, stages
from onceproof.suite.drafting.observation import PARTITIONS, TEMPORARY_FILES, Observation
from onceproof.suite.drafting.questions import Answers, Question, Setting, waiver
from onceproof.suite.drafting.replication import SLOTS_APPEARED
from onceproof.suite.drafting.secret_settings import without_secrets
from onceproof.suite.drafting.start import Start
from onceproof.suite.drafting.text import Table, Tables
from onceproof.suite.drafting.traffic import is_of_framework
from onceproof.workloads.sample_load import UUID_TEXT

_LOAD_S = 12
_ASSIGNING = {memberships.CONSUMER, memberships.STREAMS, memberships.SHARE}
_ID_PREFIX = re.compile(r"(?i)transaction(al)?.?id.?prefix")
_ID_NAME = re.compile(r"(?i)transaction|tx")
_STATE_FOLDER = re.compile(r"(?i)state|checkpoint")
_DRAWN = re.compile(rf"{UUID_TEXT.pattern}|[0-9a-f]{{32}}", re.IGNORECASE)


def describe(seen: Observation, tables: Tables, folder: Path, answers: Answers) -> None:
    """Fill `[app]`, `[app.env]` and `[workload]` of a description in a folder."""
    app = tables.of("app")
    start, kept = _with_state(seen, folder)
    with_own_ids, shared_id = _with_own_ids(start, seen)
    why_alone = _why_alone(seen, shared_id, kept)
    if with_own_ids != start and (start.instances or 1 + (not why_alone)) > 1:
        start = with_own_ids
        app.note("{instance} gives each instance a transactional id of its own. Remove it if yours share one.")
    start, exported = without_secrets(_with_temporary_stores(start, seen), tables.secrets)
    tables.note_secrets(app, exported)
    if start.command:
        app.set("command", list(start.command))
    _compose(tables.of("app", "compose"), start)
    if (working := os.path.relpath(start.folder.resolve(), folder.resolve())) != ".":
        app.set("folder", working, "the folder in which it is started")
    if seen.taken.ports:
        app.set("port", seen.taken.ports[0], "its built-in broker address has this port")
    if start.is_guarded:
        app.set("connections", "declared", "any server that this file does not name is refused")
    app.set("names", "fixed", "the topics and tables have the names that it asked for")
    app.set("guarantee", start.guarantee, "what you promise: exactly-once, at-least-once or at-most-once")
    if start.idempotent:
        app.set("idempotent", True, "you promise that a repeated event has no further effect")
    progress = _progress(app, seen, has_files=bool(kept) or start.names("state"))
    is_system = stages.are_needed(seen)
    if not is_system and seen.programs and seen.programs[0].ready:
        app.set("ready", seen.programs[0].ready, SLOTS_APPEARED)
    consumes_nothing = seen.takes_calls and not any(samples.records for samples in seen.inputs.values())
    if is_system:
        app.set("transactional", False, "unless a stage says otherwise")
    elif consumes_nothing:
        app.set("transactional", bool(seen.traffic.in_transactions), "whether it wrote in Kafka transactions")
    for question in (*(() if is_system or consumes_nothing else progress), *_leftovers(seen, kept)):
        answers.decide(question, tables)
    _environment(tables.of("app", "env"), start, seen)
    work = tables.of("workload")
    if is_system:
        instances = start.instances or (1 if start.stages or why_alone else 2)
        stages.describe(replace(seen, start=start), tables, instances)
    else:
        _instances(work, seen, why_alone)
    work.set(
        "records", seen.experiment.records_per_s * _LOAD_S, "the minimum; the load continues while there are faults"
    )
    work.set("records_per_s", seen.experiment.records_per_s)
    work.set("partitions", PARTITIONS)
    if seen.has_database:
        work.set("database", "postgresql", "each run gets an empty one")


def _compose(table: Table, start: Start) -> None:
    if start.compose and start.project:
        for key, each in start.compose.model_dump(mode="json", exclude_defaults=True).items():
            table.set(key, each[0] if key == "file" and len(each) == 1 else each)
        for line in start.project.summary:
            table.note(line)


def _progress(app: Table, seen: Observation, *, has_files: bool) -> Iterator[Question]:
    """Say how it keeps its place. Without tables, offsets that are committed beside a transaction stay a mistake."""
    traffic, in_group = seen.traffic, bool(seen.protocols & _ASSIGNING)
    if len(seen.groups) == 1 and not seen.groups[0].startswith(seen.prefix) and "{" not in seen.groups[0]:
        app.set("group", seen.groups[0])
    if not in_group:
        app.set("assignment", "fixed", "it joined no group, and chose its partitions itself")
        if "ready" not in app.keys:
            app.set("ready", "reading")
    topics = list(seen.topics)
    outside = [topic for topic in topics if topic not in traffic.in_transactions]
    transactional = bool(traffic.in_transactions.intersection(topics))
    if not transactional:
        app.set("transactional", False, "it wrote its outputs without a Kafka transaction" * bool(seen.written))
    elif outside:
        yield Question(
            name="outside-transactions",
            text=f"It wrote to {', '.join(outside)} outside its transactions, which a run reports as a mistake. May "
            "a run compare only the effects, and leave its transactions unchecked?",
            if_yes=[Setting(("app",), "transactional", False)],
        )
    if memberships.SHARE in seen.protocols:
        app.set("position", "share-group", "it is a member of a share group")
    elif not traffic.commits:
        app.set("position", "none", "it committed no offsets")
    elif traffic.commits == {"outsider"} and has_files:
        app.set(
            "position",
            "none",
            "it keeps its position in files, such as checkpoints; the offsets that it committed are only for "
            "information",
        )
    elif not transactional:
        app.set("position", "group", "it committed offsets to its group")
    elif "transaction" not in traffic.commits:
        yield _about_position(may_relay=bool(seen.tables or seen.in_dependencies) and not outside)
    elif seen.steps:
        app.set(
            "position", "transactional", f"{seen.steps[0].replace(seen.prefix, '')} lies between inputs and outputs"
        )
    else:
        app.set("position", "in-transaction", "it committed its offsets in the transactions of its outputs")


def _about_position(*, may_relay: bool) -> Question:
    """A program with tables may commit its offsets for those, and use its transactions only to relay an outbox."""
    judged = "so a run judges only its effects" if may_relay else "which a run reports as a mistake"
    by_effects = [Setting(("app",), "transactional", False), Setting(("app",), "position", "group")]
    return Question(
        name="position",
        text=f"It committed its offsets outside the transactions of its outputs, {judged}. Does it resume from a "
        "place that it keeps elsewhere, such as a checkpoint?",
        if_yes=[Setting(("app",), "position", "none")],
        if_no=by_effects if may_relay else (),
        if_unanswered=by_effects if may_relay else None,
    )


def _with_state(seen: Observation, folder: Path) -> tuple[Start, list[Path]]:
    """Return the start with `{state}` for each setting that names where it kept files, and the files that are left."""
    start, working = seen.start, seen.start.folder.resolve()
    kept = seen.footprint.kept_files(working) if start.is_process else set()
    kept = {each for each in kept if not each.is_relative_to(seen.folder.parent)}
    for name, value in list(start.settings()):
        written = value.removeprefix("file://").removeprefix("file:")
        if not written or "{" in written or len(written) > os.pathconf("/", "PC_NAME_MAX"):
            continue
        path = (working / written).resolve()
        holds_others = any(each.is_relative_to(path) for each in (working, folder.resolve(), seen.folder))
        is_for_state = bool(_STATE_FOLDER.search(name)) and path.is_dir()  # perhaps of checkpoints that are not yet due
        if not holds_others and (is_for_state or seen.footprint.changed_below(path)):
            start = start.with_value(
                name, value, value.replace(written, f"{{state}}/{path.name}" if path.is_file() else "{state}")
            )
            kept = {each for each in kept if not str(each).startswith(str(path))}
    return start, sorted(kept)


def _with_own_ids(start: Start, seen: Observation) -> tuple[Start, str]:
    """Return the start with a transactional id for each instance, and an id that two instances would still share."""
    ids = {each for each in seen.traffic.transactional_ids if not _DRAWN.search(each) and seen.prefix not in each}
    if start.names("instance"):
        return start, ""
    settings = list(start.settings())
    for name, value in settings:
        is_prefix = bool(value and _ID_PREFIX.search(name))
        own = {each for each in ids if (each.startswith(value) if is_prefix else each == value)}
        is_clear = _ID_NAME.search(name) or ([it for _, it in settings].count(value) == 1 and value not in seen.groups)
        if own and is_clear:
            start = start.with_value(name, value, f"{value}{{instance}}-" if is_prefix else f"{value}-{{instance}}")
            ids -= own
    return start, min(ids, default="")


def _why_alone(seen: Observation, shared_id: str, kept: list[Path]) -> str:
    of_shared_id = f"two would share the transactional id {shared_id}; use {{instance}} to make it differ"
    if len(seen.traffic.transactional_ids) > 1:
        of_shared_id = f"two may share the transactional id {shared_id}; write 2 if each input partition has its own"
    static_member = min(seen.traffic.static_members, default="")
    of_static_member = f"two may share the group.instance.id {static_member!r}; write 2 if each process has its own"
    moves_ports = seen.start.can_lead_connections
    reasons = {
        f"it listens on the port {min(seen.footprint.listens, default=0)}": seen.footprint.listens and not moves_ports,
        "no consumer group would divide the partitions between two instances": not seen.protocols & _ASSIGNING
        and bool(seen.traffic.fetched or not seen.takes_calls),
        of_shared_id: shared_id,
        "each of two might relay every change": all(samples.transactions for samples in seen.inputs.values()),
        of_static_member: static_member and not seen.start.names("instance"),
        "two would share its files": kept,
        "it keeps its state by itself, and may not expect a second instance": _keeps_state(seen),
    }
    return next((says for says, applies in reasons.items() if applies), "")


def _keeps_state(seen: Observation) -> bool:
    """Return whether it reads its own output outside a group, as a program does that restores a state by itself."""
    return not seen.has_changelog and any(topic in seen.traffic.fetched for topic in seen.topics.keys() - seen.assigned)


def _instances(work: Table, seen: Observation, why_alone: str) -> None:
    if seen.start.instances:
        work.set("workers", seen.start.instances, "instances")
    elif why_alone:
        work.set("workers", 1, f"One instance, since {why_alone}. So no race between instances is tested.")
    else:
        work.set("workers", 2, "instances; write 1 if two must never run at once")


def _leftovers(seen: Observation, kept: list[Path]) -> Iterator[Question]:
    if kept:
        named = ", ".join(map(str, kept[:2])) + (f" and {len(kept) - 2:,} more" if len(kept) > 2 else "")
        yield Question(
            name="files",
            text=f"It changed {named}. A run that begins with the state of an earlier run can report false findings, "
            "so make such a folder a setting, and give it {state}. Does it only log there?",
            if_yes=[waiver("its files", "It only logs there.")],
            if_no=None,
        )
    if seen.calls:
        servers = ", ".join(f"{host}:{port}" for host, port in seen.calls[:5])
        yield Question(
            name="servers",
            text=f"It also called {servers}. What it writes there is not compared, and remains after a run; "
            "`init --compose` starts such servers afresh for each run. May they be left out?",
            if_yes=[waiver(listening.joined(*server), "No run reads this server.") for server in seen.calls],
            if_no=None,
        )
    if seen.objects:
        yield Question(
            name="objects",
            text=f"It stored {counted(len(seen.objects), 'object')} on S3, such as {words.shortened(seen.objects[0])}. "
            "Episodes do not compare objects, so a lost one would not show. May they be left out?",
            if_yes=[waiver(OBJECTS, "Episodes cannot compare them.")],
            if_no=None,
        )
    if built_in_database.is_embedded(seen.start):
        yield Question(
            name="database",
            text="It keeps a database of its own, such as H2, which no run can read. A row that is lost or written "
            "twice there shows only in a topic or in a GET among the samples. May it be left out?",
            if_yes=[waiver("the embedded database", "No run can read it.")],
            if_no=None,
        )
    known = {*seen.inputs, *seen.traffic.written, *seen.traffic.created}
    if unfed := [topic for topic in seen.traffic.fetched if topic not in known and not is_of_framework(topic)]:
        yield Question(
            name="other-inputs",
            text=f"It also reads {', '.join(unfed)}. To send something there, add --sample {unfed[0]}=FILE. May that "
            "stay empty, as a topic for retries does?",
            if_yes=[waiver(UNFED_INPUTS + ", ".join(unfed), "It has no samples.")],
            if_no=None,
        )


def _with_temporary_stores(start: Start, seen: Observation) -> Start:
    if not seen.has_temporary_stores:
        return start
    options = " ".join(filter(None, [start.env.get("JAVA_TOOL_OPTIONS"), TEMPORARY_FILES]))
    return replace(start, env={**start.env, "JAVA_TOOL_OPTIONS": options})


def _about_variable(name: str, taken: Mapping[str, str]) -> str:
    """A framework's variables are offered together, so a connection does not show which of them the program read."""
    value = taken[name]
    alike = [other for other in taken if taken[other] == value]
    if "{" not in value or value == "{secret}" or name != alike[0]:
        return ""
    if len(alike) > 1:
        return f"it connected to the address in at least one of these {len(alike)} variables"
    return "it connected to the address in this variable"


def _environment(env: Table, start: Start, seen: Observation) -> None:
    taken = {name: value for name, value in seen.taken.env.items() if name not in start.env}
    for name, value in taken.items():
        env.set(name, value, _about_variable(name, taken))
    for name, value in start.env.items():
        env.set(name, value, "so that each run begins without state" if TEMPORARY_FILES in value else "")
