"""Make everything ready before the first input is sent: what the faults need, the topics, and the workers."""

import json
import re
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path

from onceproof.harness.artifacts import clients
from onceproof.harness.base import secret_variables
from onceproof.harness.base.deadlines import until, until_none
from onceproof.harness.base.errors import DeadlineError, WorkloadError
from onceproof.harness.base.listening import refusal
from onceproof.harness.base.redaction import HIDDEN
from onceproof.harness.base.text import counted
from onceproof.harness.cluster import protocols
from onceproof.harness.cluster.admin_api.admin import Admin, AdminError
from onceproof.harness.context import aged_topics, groups, project_services, replication
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.fault import Prepared
from onceproof.harness.context.fault import fault as fault_named
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.processor_use import COMPUTING_MAX_S, ProcessorUse
from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.applications import progress
from onceproof.harness.model.applications.app import PACKAGES, AppSpec
from onceproof.harness.model.pipelines.pipeline import Stage
from onceproof.harness.model.scenarios import ageing
from onceproof.harness.model.scenarios.scenario import SESSION_TIMEOUT_MIN_MS
from onceproof.harness.record.events import Assigned, Event, Exited, Ready, RunDescribed

_TOPIC_CONFIG = {
    "cleanup.policy": "delete",
    "retention.ms": "-1",
    "retention.bytes": "-1",
    "message.timestamp.type": "CreateTime",
}
# Unless the segments are kept, the cleaner would remove records that are yet to be judged.
_COMPACTION_HELD_OFF = {"min.compaction.lag.ms": str(2**62)}
_AS_SENT = {"compression.type": "producer"}  # whatever the default of an existing cluster is
DEADLINE_S = 60.0
_REPLICAS = 3
_SHARE_START_S = 2.0
_COMPUTING_EVERY_S = 1.0
_REFUSALS = ("InvalidConfiguration", "InvalidTopic", "TopicAuthorization", "TopicExists", "PolicyViolation")


def describe(context: FaultContext, folder: Path, *, command: str, versions: Mapping[str, str]) -> None:
    """Record the run's command, versions and names in the history, and its cluster in cluster.json."""
    cluster, client = context.cluster, context.plan.scenario.workload.client
    features = cluster.patient_admin.features()
    of_client = {"client": client, "transaction.version": str(clients.transaction_version(client, features))}
    if (app := context.plan.scenario.app) and (packages := app.packages()):
        of_client[PACKAGES] = ", ".join(packages)
    names = {**context.names.topics, "group": context.names.group}
    context.history.append("harness", RunDescribed(command=command, versions={**versions, **of_client}, names=names))
    described = {
        "schema_version": 1,
        "spec": context.plan.scenario.cluster.described(),
        "name": cluster.address.name,
        "ports": cluster.address.ports,
        "features": features,
    }
    (folder / "cluster.json").write_text(json.dumps(described, indent=1, sort_keys=True) + "\n")


def prepare_faults(context: FaultContext) -> None:
    """Make ready what the faults of the plan need, such as images. Raises HarnessError when something cannot be."""
    for planned in context.plan.faults:
        kind = fault_named(planned.name)
        if isinstance(kind, Prepared):
            kind.prepare(planned.spec)


def make_topics(context: FaultContext, *, replicas: int | None = None) -> None:
    """Create the run's topics and wait until they have leaders and all replicas in sync.

    Raises DeadlineError when they do not, WorkloadError when one of them exists or has settings that the cluster
    refuses, and AdminError when it does not answer.
    """
    pipeline, admin = context.names.pipeline, context.cluster.patient_admin
    shared, replicas = protocols.shared(context.cluster), replicas or min(_REPLICAS, len(context.cluster.brokers))
    if shared:
        _protect_others(context, shared)
    elif context.plan.scenario.app is not None:
        context.created.begin(admin, context.names.groups)
    if there := next(filter(context.created.existed, pipeline.on_cluster), None):
        raise WorkloadError(f"the topic {there} already exists, and a run uses only topics that it creates itself")
    alike: dict[tuple[int, tuple[tuple[str, str], ...]], list[str]] = {}
    for topic, each in pipeline.on_cluster.items():
        config = _TOPIC_CONFIG | {"min.insync.replicas": str(min(2, replicas)), **each.config}
        config = _AS_SENT | config if shared else config
        if each.name in aged_topics.compacted(context.plan, pipeline):
            config |= {"cleanup.policy": each.config.get("cleanup.policy", "compact")}
            config |= {} if "compaction" in context.plan.scenario.cluster.aged else _COMPACTION_HELD_OFF
        if each.name in ageing.expiring(context.plan.scenario.cluster.aged, pipeline):
            config |= ageing.retention(context.plan.scenario.cluster.aged, context.plan.scenario.cluster.settings)
        if each.name in aged_topics.tiered(context.plan, pipeline):
            config = {"remote.storage.enable": "true"} | config
        alike.setdefault((each.partitions, tuple(config.items())), []).append(topic)
    for (count, settings), topics in alike.items():
        context.created.add(topics)
        try:
            admin.create_topics(topics, partitions=count, replicas=replicas, config=dict(settings), shared=bool(shared))
        except AdminError as error:
            if str(error).startswith("TopicExists"):
                context.created.disown(topics)
            if not str(error).startswith(_REFUSALS):
                raise
            raise WorkloadError(f"the topic {', '.join(topics)} cannot be created: {error}") from None
    for (count, _), topics in alike.items():
        await_leaders(admin, topics, partitions=count, replicas=replicas)
    context.created.record_ids(admin)


def _protect_others(context: FaultContext, shared: protocols.Shared) -> None:
    """Keep the run from changing what exists on the cluster. Raises WorkloadError when one of its groups does."""
    names = context.names
    used = [*names.groups, *map(names.observer_group, names.pipeline.topics)]
    context.created.begin(context.cluster.patient_admin, used, shared.creations)
    shared.guard(lambda says: context.workers.failures.end(WorkloadError(says)))
    if group := next(filter(context.created.group_existed, names.groups), None):
        raise WorkloadError(f"the group {group} already exists, and a run uses only groups that it creates itself")


def await_leaders(admin: Admin, topics: Sequence[str], *, partitions: int, replicas: int) -> None:
    """Wait until new topics have leaders, and all replicas are in sync. Raises DeadlineError when they are not."""

    def led() -> bool:
        states = [state for topic in topics for state in admin.partitions(topic).values()]
        return len(states) == partitions * len(topics) and all(
            s.leader is not None and len(s.isr) == replicas for s in states
        )

    until("leaders and in-sync replicas of the new topics", led, deadline_s=DEADLINE_S)


def await_workers(context: FaultContext) -> None:
    """Wait until every worker is ready and the group has assigned every partition. Raises DeadlineError."""
    failures = context.workers.failures
    for worker in range(context.plan.scenario.workload.workers):
        source = f"worker-{worker}"
        context.history.wait(
            f"{source} to be ready",
            Ready,
            partial(is_from, source),
            deadline_s=DEADLINE_S,
            abort=failures.check_started,
        )
    app, pipeline = context.plan.scenario.app, context.names.pipeline
    if isinstance(context.workers, Instances):
        what = "the instances to take requests"
        _await_application(context, what, context.workers.web.remaining, failures.check_started)
    stages = [
        each for each in pipeline.stages if app is None or _shown_by_group(context, app.of_stage(each.name), each)
    ]
    if pipeline.expectation.episodes and not any(fault.traits.before_start for fault in context.plan.faults):
        _await_silent_programs(context)
    if pipeline.wiring.assignment != "group":
        return
    what, scenario = "the group to assign every partition", context.plan.scenario
    if scenario.cluster.bootstrap and app is None and scenario.workload.session_timeout_ms < SESSION_TIMEOUT_MIN_MS:
        what += f" (brokers refuse a workload.session_timeout_ms below {SESSION_TIMEOUT_MIN_MS} by default)"

    def remaining() -> str:
        return "; ".join(filter(None, (_unassigned(context, each) for each in stages)))

    if app is None:
        until_none(what, remaining, deadline_s=DEADLINE_S, abort=failures.check)
    else:
        _await_application(context, what, remaining, failures.check)


def _await_silent_programs(context: FaultContext) -> None:
    """Wait until the programs that show no readiness have stopped computing. A relay may skip what came before."""
    instances = context.workers
    app = context.plan.scenario.app
    assert isinstance(instances, Instances)
    assert app is not None
    uses = {
        worker: ProcessorUse(partial(instances.process_group, worker), every_s=_COMPUTING_EVERY_S)
        for stage in context.names.pipeline.stages
        if shows_no_readiness(stage, app.of_stage(stage.name).ready)
        for worker in instances.incarnations.of_stage(stage)
    }

    def remaining() -> str:
        for worker in [worker for worker, use in uses.items() if not use.is_warming_up()]:
            del uses[worker]
        return ", ".join(f"worker-{worker} is still computing" for worker in uses)

    deadline_s = COMPUTING_MAX_S + DEADLINE_S
    until_none("the programs to start", remaining, deadline_s=deadline_s, abort=instances.failures.check_started)


def shows_no_readiness(stage: Stage, ready: str) -> bool:
    """Return whether a program neither reads a topic nor takes requests, and its key `ready` names no other sign."""
    return progress.ready(ready)[0] in ("group", "reading") and not stage.takes_input


def _unassigned(context: FaultContext, stage: Stage) -> str:
    """Return what the group of a stage has not assigned yet, in words; empty if each worker has its share.

    An instance may have several members, and may read further topics, which it writes itself. Instances that end
    when they find no input may never be in the group together; it is enough that each has had partitions.
    """
    pipeline, held = context.names.pipeline, context.workers.assignments(stage)
    wanted, workers = set(pipeline.partitions(*stage.reads)), context.workers.incarnations.of_stage(stage)
    if context.plan.scenario.app is not None and all(_ended_after_assignment(context, each) for each in workers):
        return ""
    rivals = [each for each in pipeline.stages if each.name != stage.name and _same_group(context, each, stage)]
    taken = (each for it in rivals for each in context.workers.assignments(it).values())
    if missing := wanted.difference(*held.values(), *taken):
        return f"{len(missing)} of the {len(wanted)} partitions of {', '.join(stage.reads)} are assigned to no worker"
    if rivals:
        return "" if held else f"no worker of {stage.name} has joined its group"
    working = sum(map(bool, held.values()))
    enough = min(len(workers), max((pipeline.endpoints[name].partitions for name in stage.reads), default=0))
    return "" if working >= enough else f"{working} of {len(workers)} workers have partitions"


def _same_group(context: FaultContext, *stages: Stage) -> bool:
    """Return whether the instances of stages have joined one group, whose partitions they then divide."""
    tracker, of_stage = context.workers.tracker, context.workers.incarnations.of_stage
    used = tracker.profile.groups if tracker else {}
    return bool(
        set.intersection(*({it for worker in of_stage(each) for it in used.get(worker, ())} for each in stages))
    )


def _ended_after_assignment(context: FaultContext, worker: int) -> bool:
    events, source = context.history.events(), f"worker-{worker}"
    ended = {each.incarnation for each in events.of(Exited, source=source)}
    return any(each.partitions and each.incarnation in ended for each in events.of(Assigned, source=source))


def learn_groups(context: FaultContext, folder: Path) -> None:
    """Take the groups of the stages from the requests (`groups.learn`), and write the pipeline with them."""
    groups.learn(context)
    pipeline_file.write(context.names.pipeline, folder)


def await_share_groups(context: FaultContext) -> None:
    """Wait until each share group that begins at the end of a partition has found that. Raises WorkloadError.

    A leader looks for it at the first ShareFetch, and no response says when it has.
    """
    tracker, pipeline = context.workers.tracker, context.names.pipeline
    late = {each.group for each in groups.describe_share_groups(context) if each.offset_reset != "earliest"}
    wanted = {(it.group, each) for it in pipeline.stages if it.group in late for each in pipeline.partitions(*it.reads)}
    if tracker is None or not wanted:
        return

    def remaining() -> str:
        since, now = tracker.locks.fetched_since, time.monotonic()
        left = sum(now - since.get(each, now) < _SHARE_START_S for each in wanted)
        return f"{left} of {len(wanted)} partitions are not fetched yet" if left else ""

    _await_application(context, "the share group to fetch every partition", remaining, context.workers.failures.check)


def _shown_by_group(context: FaultContext, app: AppSpec, stage: Stage) -> bool:
    """Return whether the group shows that an application is ready; otherwise wait until its instances show it.

    Raises WorkloadError when they do not.
    """
    kind, what = progress.ready(app.ready)
    if kind == "reading":
        unread = partial(_unread, context, stage)
        _await_application(context, "every partition to be read", unread, context.workers.failures.check_started)
    if kind == "replication":
        _await_slots(context, int(what))
    for worker in context.workers.incarnations.of_stage(stage) if kind in ("log", "tcp") else ():
        if kind == "log":
            awaited, missing = f"to print a line that matches {what!r}", partial(_not_printed, context, worker, what)
        else:
            port = int(what) + worker
            awaited, missing = f"to accept connections on port {port}", partial(refusal, f"127.0.0.1:{port}")
        _await_application(context, f"worker-{worker} {awaited}", missing, context.workers.failures.check_started)
    return kind == "group"


def _await_slots(context: FaultContext, wanted: int) -> None:
    instances = context.workers
    assert isinstance(instances, Instances)
    urls = [instances.processes.database, *instances.dependencies.postgresql_urls()]
    shortfall = partial(replication.shortfall, urls, wanted)
    _await_application(
        context, f"{counted(wanted, 'replication slot')} to be active", shortfall, instances.failures.check
    )


def _unread(context: FaultContext, stage: Stage) -> str:
    """Return which inputs of a stage have a partition that nobody has fetched or polled; empty if there is none."""
    tracker, pipeline = context.workers.tracker, context.names.pipeline
    assert tracker is not None  # an application's requests are always followed
    unread = [
        topic
        for topic, first in pipeline.reads(stage).items()
        if not tracker.polls(topic)
        and any(first + each not in tracker.first_fetches for each in range(pipeline.on_cluster[topic].partitions))
    ]
    return f"some partitions of {', '.join(unread)} are not fetched" if unread else ""


def _start_deadline_s(context: FaultContext) -> float:
    """Return how long instances may take to start. They share the processors, and their group may have to rebalance.

    With a backlog, the fault at the first commit may make them start a second time before they are ready.
    """
    starts = 2 if context.starting.is_set() else 1
    return starts * (DEADLINE_S * context.plan.scenario.workload.workers + context.workers.takeover_s)


def _not_printed(context: FaultContext, worker: int, pattern: str) -> str:
    printed = context.workers.incarnations.process(worker).log.read_text(errors="replace")
    # A password may be a word of the awaited line, such as "postgres", and the log has `***` in its place.
    secrets = (*context.plan.scenario.secrets, *project_services.secrets(context.plan), *secret_variables.values())
    lines = [printed, *(printed.replace(HIDDEN, each) for each in secrets)]
    return "" if any(re.search(pattern, each, re.MULTILINE) for each in lines) else "no such line"


def _await_application(
    context: FaultContext, what: str, remaining: Callable[[], str], abort: Callable[[], None]
) -> None:
    """Wait for a step of an application's start. Raises WorkloadError, which says where its instances are."""
    try:
        until_none(what, remaining, deadline_s=partial(_start_deadline_s, context), abort=abort)
    except DeadlineError as error:
        raise WorkloadError(f"the application is not ready: {error}; {context.workers.whereabouts()}") from None


def is_from(source: str, event: Event) -> bool:
    """Return whether an event was reported by this source."""
    return event.source == source
