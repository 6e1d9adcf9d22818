"""Checks that the tables of a scenario agree with each other, and that what they name exists."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Protocol

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model import registry
from onceproof.harness.model.applications import dependencies as declared
from onceproof.harness.model.applications import setup, templates
from onceproof.harness.model.applications.app import PLAIN, AppSpec
from onceproof.harness.model.applications.description import Description
from onceproof.harness.model.applications.effects import EffectsSpec, EpisodesSpec
from onceproof.harness.model.applications.inputs import LoadSpec
from onceproof.harness.model.applications.outputs import ModelSpec, OutputSpec
from onceproof.harness.model.applications.progress import DoneSpec
from onceproof.harness.model.pipelines.pipeline import Pipeline, Sink
from onceproof.harness.model.plans import capabilities, odd_loads, targets, topic_changes, traits
from onceproof.harness.model.scenarios import ageing, dead_letter_settings
from onceproof.harness.model.spec import SEEN_PHASES, ClusterSpec, FaultSpec, WorkloadSpec
from onceproof.harness.model.stores.databases import OF_THE_RUN, POSTGRESQL, SQLITE

# Why a fault that needs a capability is not possible on an existing cluster.
_NOT_ON_EXISTING = {
    "nodes": "it acts on a node of the cluster",
    "node-links": "it acts on a node of the cluster",
    "node-names": "{node} is a node of a cluster that onceproof starts",
    "settings": "it needs settings of the whole cluster, or changes it",
}
# With another value of these, a client would not take part in the run, or would do so under another name.
_OURS = ("bootstrap.servers", "metadata.broker.list", "client.id", "group.id", "group.instance.id", "transactional.id")


class _Scenario(Protocol):
    """What of a scenario is checked here (`harness/model/scenarios/scenario.py`)."""

    @property
    def cluster(self) -> ClusterSpec: ...
    @property
    def workload(self) -> WorkloadSpec: ...
    @property
    def app(self) -> AppSpec | None: ...
    @property
    def dependencies(self) -> Mapping[str, declared.DependencySpec]: ...
    @property
    def implied_dependencies(self) -> Mapping[str, bool]: ...
    @property
    def fallible_dependencies(self) -> Mapping[str, bool]: ...
    @property
    def service_addresses(self) -> Mapping[str, str]: ...
    @property
    def setup(self) -> Sequence[setup.SetupSpec]: ...
    @property
    def done(self) -> DoneSpec: ...
    @property
    def load(self) -> LoadSpec: ...
    @property
    def outputs(self) -> Mapping[str, OutputSpec]: ...
    @property
    def model(self) -> ModelSpec | None: ...
    @property
    def faults(self) -> Sequence[Any]: ...
    @property
    def client_config(self) -> Mapping[str, Any]: ...
    @property
    def inputs(self) -> Mapping[str, LoadSpec]: ...
    @property
    def loads(self) -> Mapping[str, LoadSpec]: ...
    @property
    def description(self) -> Description | None: ...
    @property
    def episodes(self) -> EpisodesSpec: ...
    @property
    def effects(self) -> EffectsSpec: ...
    @property
    def pipeline(self) -> Pipeline: ...


def check(scenario: _Scenario, where: str, *, open_transactions: int) -> None:
    """Raise BadInput, whose message begins with `where`, when the tables of a scenario do not agree.

    `open_transactions` is how many transactions it expects to be open at each fault.
    """
    _check_system(scenario, where)
    _check_described(scenario, where)
    problem = declared.problem(scenario.dependencies, scenario.app, scenario.outputs)
    if problem := problem or next(setup.problems(scenario.setup, scenario.app, scenario.dependencies), ""):
        raise BadInput(f"{where}: {problem}")
    work = scenario.workload
    try:
        workload = scenario.pipeline
    except BadInput as error:
        raise BadInput(f"{where}: {'' if scenario.outputs else 'workload.name: '}{error}") from None
    if workload.traced and work.workers < 2:
        raise BadInput(f"{where}: workload.workers: {work.workers}; allowed: 2 to 4, because a chain has two services")
    try:
        problem = _of_application(scenario, workload) or _of_database(scenario, workload)
    except BadInput as error:  # a template cannot be read
        problem = str(error)
    if problem := problem or next(dead_letter_settings.problems(scenario.cluster, workload), ""):
        raise BadInput(f"{where}: {problem}")
    chosen = "epochs" in scenario.cluster.aged and scenario.cluster.aged != ageing.PARTS
    if chosen and not ageing.known_ids(workload, work.workers, scenario.app):
        says = "allowed if the run knows the transactional ids before they are used, as with {transactional_id}"
        raise BadInput(f"{where}: cluster.aged: epochs; {says}")
    retained = next((each for each in scenario.cluster.aged if each in ageing.RETENTION), "")
    if retained and (scenario.app or not ageing.expiring(scenario.cluster.aged, workload)):
        says = "allowed only without [app], for a workload with an output topic that it neither reads nor compacts"
        raise BadInput(f"{where}: cluster.aged: {retained}; {says}")
    policies = (each.config.get("cleanup.policy", "") for each in workload.on_cluster.values())
    if "tiered" in scenario.cluster.aged and all("compact" in each for each in policies):
        raise BadInput(
            f"{where}: cluster.aged: tiered; allowed only with a topic that is not compacted, since tiered storage "
            "does not support compacted topics"
        )
    if work.static_member and workload.share_stages:
        raise BadInput(
            f"{where}: workload.static_member: cannot be combined with a share group, which has no static members"
        )
    in_transactions = workload.wiring.transactional and workload.wiring.position == "in-transaction"
    if work.mix and (scenario.app or workload.outside_kafka or not in_transactions):
        says = "allowed only without [app], for a workload that commits its offsets in Kafka's transactions"
        raise BadInput(f"{where}: workload.mix: {says}")
    if work.message_timeout_ms > work.transaction_timeout_ms:
        says = f"{work.message_timeout_ms}; allowed: at most transaction_timeout_ms, {work.transaction_timeout_ms}"
        raise BadInput(f"{where}: workload.message_timeout_ms: {says}")
    open_max = work.partitions if workload.wiring.transactional_id_scope == "partition" else work.workers
    for name in scenario.client_config:
        if name in _OURS:
            says = f"allowed: settings of the Kafka clients, except {', '.join(_OURS)}"
            raise BadInput(f"{where}: client.config.{name}: {says}, which onceproof sets itself")
    if open_transactions > open_max:
        says = f"{open_transactions}; allowed: 0 to {open_max}, the number of producers"
        raise BadInput(f"{where}: expect.open_transactions_at_fault: {says}")
    for index, fault in enumerate(scenario.faults):
        if fault.after is not None and fault.after >= index:
            raise BadInput(f"{where}: faults[{index}].after: {fault.after}; allowed: the number of an earlier fault")
        if wrong := wrong_fault(scenario, fault):
            raise BadInput(f"{where}: faults[{index}].{wrong}")


def _check_system(scenario: _Scenario, where: str) -> None:
    """Check that the system exists and has this version."""
    try:
        system = capabilities.system_of(scenario.cluster)
    except BadInput as error:
        raise BadInput(f"{where}: cluster.system: {error}") from None
    if scenario.workload.database == POSTGRESQL and "database" not in system.capabilities:
        raise BadInput(
            f"{where}: workload.database: postgresql; allowed with cluster.bootstrap: sqlite, a JDBC URL of your own "
            "database (onceproof starts no database for an existing cluster)"
        )
    if not re.fullmatch(system.versions, scenario.cluster.version, re.ASCII):
        problem = f"{scenario.cluster.version:.60}; allowed: versions that match {system.versions}"
        raise BadInput(f"{where}: cluster.version: {problem}")


def _check_described(scenario: _Scenario, where: str) -> None:
    """Check that either a workload is named or the outputs of an application are described, and that this fits."""
    named = scenario.workload.name
    has_episodes = scenario.description is not None and scenario.description.has_episodes
    if scenario.episodes != EpisodesSpec() and not has_episodes:
        raise BadInput(f"{where}: episodes: allowed only if the inputs have `samples`")
    if has_episodes and {"compaction", "retention"}.intersection(scenario.cluster.aged):
        raise BadInput(
            f"{where}: cluster.aged: it removes records; allowed with `samples`: neither compaction nor retention"
        )
    if not scenario.outputs:
        app, of_any_app = scenario.app, {"never": (), "aborted": 0.0}
        only = [
            *(["load"] if scenario.load.model_copy(update=of_any_app if app else {}) != LoadSpec() else []),
            *(["inputs"] if scenario.inputs else []),
            *(["app.stages"] if app is not None and app.stages else []),
            *(["done"] if scenario.done != DoneSpec() else []),
            *(["model"] if scenario.model is not None else []),
            *(["effects"] if scenario.effects != EffectsSpec() else []),
            *(["app.transactional"] if app is not None and not app.transactional else []),
            *(["app.assignment"] if app is not None and app.assignment != "group" else []),
            *(["app.position"] if app is not None and app.position != "in-transaction" else []),
        ]
        if only:
            raise BadInput(
                f"{where}: {only[0]}: allowed only with tables [outputs.TOPIC], which describe your application's "
                "outputs; add such a table, or remove this key"
            )
        if not named:
            allowed = f"{', '.join(registry.names('workload'))}; with [app] also tables [outputs.TOPIC]"
            raise BadInput(f"{where}: workload.name: missing; allowed: {allowed}")
        return
    if scenario.description is None:
        raise BadInput(f"{where}: outputs: allowed only with [app], since a built-in workload defines its own outputs")
    if named:
        raise BadInput(
            f"{where}: workload.name: {named}; allowed: either a workload's name or tables [outputs.TOPIC], but this "
            "file has both, so remove one of them"
        )
    if problem := scenario.description.problem():
        raise BadInput(f"{where}: {problem}")


def uses_database(app: AppSpec, loads: Mapping[str, LoadSpec], outputs: Mapping[str, OutputSpec]) -> bool:
    """Return whether an application is told the database of the run, or has an input or an output in it."""
    tables = [each.in_database_of_run for each in (*loads.values(), *outputs.values())]
    return any(tables) or app.names_database


def _of_database(scenario: _Scenario, workload: Pipeline) -> str:
    """Return why nobody can use the database of the run as the scenario says; empty if it is used or not asked for."""
    app, database = scenario.app, scenario.workload.database
    if problem := next(_of_sql_inputs(scenario), ""):
        return problem
    fixed = [name for name, each in scenario.outputs.items() if each.table]
    if fixed and database not in (SQLITE, POSTGRESQL):
        return (
            f"outputs.{fixed[0]}.table: allowed only with workload.database {POSTGRESQL} or {SQLITE}, since those "
            "databases begin empty"
        )
    if app is not None and app.names("{database_file}") and database != SQLITE:
        return f'app: {{database_file}}: allowed only with workload.database = "{SQLITE}"'
    if app is not None and app.compose is not None:
        if scenario.cluster.bootstrap:
            return "app.compose: cannot be combined with cluster.bootstrap; allowed: a cluster that the run starts"
        unused = database == SQLITE and not uses_database(app, scenario.loads, scenario.outputs)
        return "" if unused or database == POSTGRESQL else f"workload.database: allowed with app.compose: {POSTGRESQL}"
    if app is not None and app.names("{database_port}"):
        says = f'app: {{database_port}}: allowed only with workload.database = "{POSTGRESQL}"'
        return "" if database == POSTGRESQL else says
    if database == SQLITE:
        in_container = app is not None and any(each.image and each.names_database for each in app.programs)
        named = "{database_file}" if app is not None and app.names("{database_file}") else OF_THE_RUN
        return f"app: {named}: {SQLITE}; allowed with image: {POSTGRESQL}, or an address" if in_container else ""
    if workload.outside_kafka if app is None else app.names(OF_THE_RUN):
        return ""
    says = (
        f"allowed only with a workload that keeps its outputs in a database, or an application that uses {OF_THE_RUN}"
    )
    return f"workload.database: {database}; {says}; otherwise use {SQLITE}"


def _of_sql_inputs(scenario: _Scenario) -> Iterator[str]:
    servers = [name for name, spec in scenario.dependencies.items() if spec.takes_sql_samples]
    for name, load in scenario.loads.items():
        if load.dependency and load.dependency not in servers:
            allowed = ", ".join(servers) or "a dependency whose address is a postgresql:// or mysql:// URL"
            yield f"inputs.{name}.dependency: {load.dependency}; allowed: {allowed}"
        elif load.is_sql and load.in_database_of_run and scenario.workload.database != POSTGRESQL:
            yield f'inputs.{name}.samples: SQL is allowed only with workload.database = "{POSTGRESQL}"'


def _of_application(scenario: _Scenario, pipeline: Pipeline) -> str:
    """Return why an application cannot run as this pipeline; empty if it can, or if there is none."""
    app, work = scenario.app, scenario.workload
    if app is None:
        return ""
    named = [each.placeholders[0] for each in pipeline.endpoints.values()]
    named += [f"file:{name}" for name in dict.fromkeys(name for each in app.programs for name in each.files)]
    known = {*PLAIN, *named, *(place for each in pipeline.endpoints.values() for place in each.placeholders)}
    of_files = [(f"app.files.{name}", app.template(name)) for name in app.files]
    of_stores = [(f"outputs.{name}.store", text) for name, each in scenario.outputs.items() for text in each.texts()]
    of_setup = [("setup", word) for step in scenario.setup for word in step.command]
    texts = [(app, key, text) for key, text in (*of_files, *of_stores, *of_setup)]
    for program, key, text in (*texts, *((each, "app", text) for each in app.programs for text in each.own_texts())):
        if problem := program.misplaced(text):
            return f"{key}: {problem}"
        if name := templates.unknown(text, {*known, *templates.variables(text)}):
            allowed = ", ".join(f"{{{each}}}" for each in named)
            return (
                f"{key}: {{{name}}}: unknown placeholder; allowed: {allowed}; to add one, declare it in [inputs], "
                "[outputs] or [app.files]"
            )
    places = Counter((each.kind, each.url, each.location) for each in pipeline.endpoints.values())
    groups = Counter((part.service_name, "", each.group) for part in pipeline.parts for each in part.stages)
    read = [pipeline.location(name) for name in pipeline.input_topics]
    if looped := [sink for sink in pipeline.sinks if sink.traits.log and sink.location in read]:
        return (
            f"app: {looped[0].location} is named twice, as an input and as an output; allowed: a topic of its own for "
            "each, so a loop must begin with a request or with a topic that no program writes"
        )
    for what, counted in (("topic, table or file", places), ("group", groups)):
        if twice := [place[-1] for place, count in counted.items() if count > 1]:
            return f"app: {twice[0]} is named twice; allowed: a {what} of its own for each"
    for sink in (each for each in pipeline.sinks if pipeline.expectation.placed and each.name in pipeline.judged):
        if sink.partitions < (least := max(pipeline.endpoints[name].partitions for name in sink.sources)):
            return (
                f'outputs.{sink.name}.partitions: {sink.partitions}; allowed with partition = "input": {least} or more'
            )
    if len(set(named)) < len(named):
        return "app.files: an input or output file has the same name; allowed: different names"
    for name in (name for name in scenario.dependencies if name in scenario.implied_dependencies):
        return f"dependencies.{name}: a server of the run has this name; allowed: another name"
    for sink in (sink for sink in pipeline.sinks if sink.name not in scenario.service_addresses):
        if sink.traits.provided and not any(map(app.names, (*sink.placeholders, *_of_server(app, sink)))):
            allowed = f"{{{sink.placeholders[0]}}} in [app] or a template"
            return f"outputs.{sink.name}: the application is not told where it is; allowed: {allowed}"
    if app.users_s3 and app.names("s3_bucket") and not app.names("s3_prefix"):
        return (
            "app: {s3_bucket}: with app.s3.endpoint it is allowed only together with {s3_prefix}, the prefix below "
            "which a run writes"
        )
    if app.stages and work.workers != len(app.schedule):
        return f"workload.workers: {work.workers}; allowed: {len(app.schedule)}, the sum of the instances of all stages"
    if app.port and work.workers > 1 and any(each.in_container for each in app.programs):
        return (
            f"workload.workers: {work.workers}; allowed with app.port in a container: 1; for more instances, pass "
            "{bootstrap} to the program instead"
        )
    if pipeline.traced or pipeline.expectation.aggregate:
        return f"workload.name: {work.name}; allowed with [app]: a workload without totals and without a second service"
    if shared := next(_shared_ports(app, pipeline, work.workers), ""):
        return shared
    if work.name and not (pipeline.wiring.assignment == "group" and pipeline.claim.transactional):
        return f"workload.name: {work.name}; allowed with [app]: a workload with a group and transactions"
    return ""


def _of_server(app: AppSpec, sink: Sink) -> tuple[str, ...]:
    """Return the placeholder of a server on which an application finds an output by the name in its description."""
    if "catalog" in sink.traits.servers:
        return () if app.iceberg_catalog else ("iceberg_catalog",)
    named = ("s3_endpoint",) if app.s3 and not app.users_s3 else ()  # it has the bucket's name built in
    return ("s3_bucket", *named) if sink.traits.servers else ()


def wrong_fault(scenario: _Scenario, spec: FaultSpec) -> str:
    """Return the key of a fault that a scenario cannot have, what it is and what is allowed; empty if it can.

    The fault may be one of its own or a drawn one.
    """
    system = capabilities.system_of(scenario.cluster)
    if absent := capabilities.missing(system, spec):
        reasons = (says for each, says in _NOT_ON_EXISTING.items() if each in absent)
        node = getattr(spec, "peer", "") or getattr(spec, "target", "")
        why = capabilities.lacking_command(absent) or next(reasons, "").format(node=node)
        if scenario.cluster.bootstrap and why:
            allowed = (
                "allowed: faults of workers, links and requests, and faults of brokers if [cluster.commands] has the "
                "commands"
            )
            return f"name: {spec.name}: cannot be combined with cluster.bootstrap: {why}; {allowed}"
        return f"name: {spec.name} {capabilities.refusal(system, absent)}"
    if scenario.cluster.disk_mb is None and getattr(registry.fault(spec.name), "small_disk", False):
        return f"name: {spec.name}: allowed only with cluster.disk_mb"
    if not set(needed := getattr(registry.fault(spec.name), "aged", ())) <= set(scenario.cluster.aged):
        return f"name: {spec.name}: allowed only if cluster.aged has {' and '.join(needed)}"
    does = traits.of(spec)
    if does.dependency and (problem := spec.wrong_dependency(scenario.fallible_dependencies)):
        return problem
    if does.repeats_inputs and not scenario.pipeline.expectation.episodes:
        return f"name: {spec.name}: allowed only if the inputs have `samples`"
    if does.repeats_inputs and not (scenario.app and scenario.app.idempotent):
        return (
            f"name: {spec.name}: allowed only with app.idempotent = true, by which the description promises that an "
            "input that comes twice takes effect once; Kafka's transactions alone do not give that"
        )
    pipeline, app = scenario.pipeline, scenario.app is not None
    if problem := spec.unfit(pipeline, app=app) or odd_loads.excluded(spec, pipeline, scenario.load, scenario.inputs):
        return problem
    if does.one_worker and scenario.workload.workers > 1:
        return f"name: {spec.name}: allowed only with workload.workers = 1"
    aged, bait = bool(scenario.cluster.aged), any(each.aborted for each in (scenario.load, *scenario.inputs.values()))
    promised = bool(scenario.app and scenario.app.survives_reset)
    if problem := topic_changes.problem(
        pipeline, spec, scenario.faults, app=app, aged=aged, bait=bait, survives_reset=promised
    ):
        return problem
    if spec.from_start and app:
        return "from_start: cannot be combined with [app]; allowed only with a built-in workload"
    if traits.of(spec).before_load and (spec.at_s != 0 or spec.after is not None or spec.from_start):
        return f"name: {spec.name}: it is injected before the first input; allowed: at_s = 0, without when and after"
    for when in spec.stops.values() if app else ():
        if problem := _wrong_phase(pipeline.of_worker(when.worker), spec):
            return problem
    return targets.wrong(spec, scenario.workload, pipeline) or _past_the_links(scenario.app, spec, pipeline)


def _shared_ports(app: AppSpec, pipeline: Pipeline, workers: int) -> Iterator[str]:
    """Yield why containers with the network of this machine would ask for the same port for their requests."""
    taken: set[int] = set()
    for stage in map(pipeline.stage_of, range(workers)):
        if app.compose or not app.of_stage(stage.name).image:
            continue
        ports = {pipeline.endpoints[name].params["port"]: name for name in stage.serves}
        for port in ports.keys() & taken:
            yield (
                f"inputs.{ports[port]}.http: several containers of `image` would listen on this machine's port {port}; "
                "allowed: one instance for each port, or a Compose service, whose instances have their own ports"
            )
        taken.update(ports)


def _past_the_links(app: AppSpec | None, spec: FaultSpec, pipeline: Pipeline) -> str:
    """Return why a fault of the links to the database would not reach the service of a Compose project."""
    if app is None or app.compose is None:
        return ""
    key = getattr(spec, "cuts_database", lambda _: "")(pipeline)
    if key and (project := app.project) and project.go_between:
        says = (
            f"{' or '.join(project.tested)} reaches the database through {project.go_between}, and no fault can cut "
            "that service's connections"
        )
        return f"{key}: {says}; allowed if it connects to the database itself"
    return ""


def _wrong_phase(workload: Pipeline, spec: FaultSpec) -> str:
    """Return why an application cannot be stopped where a fault begins or ends; empty if it can."""
    if spec.stops and not workload.claim.transactional:
        return "when: the application has no transactions, so a fault cannot wait for one; allowed: at_s"
    if not workload.topics and any(when.phase == "produced" for when in spec.stops.values()):
        return "when.phase: produced needs an output topic; allowed: the other phases"
    if any(when.phase == "polled" for when in spec.stops.values()):
        says = "polled: cannot be combined with [app], since no request shows what an application has polled"
        return f"when.phase: {says}; allowed: {', '.join(SEEN_PHASES)}"
    return ""
