"""The models of a scenario's tables that other modules use, too: cluster, workload, faults and random faults."""

import json
import re
from collections.abc import Mapping, Sequence
from typing import Annotated, Any, ClassVar, Literal, get_args

from pydantic import (
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    SerializerFunctionWrapHandler,
    model_serializer,
    model_validator,
)

from onceproof.harness.artifacts.clients import CLIENT, DEFAULT_KAFKA
from onceproof.harness.base import redaction
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.scenarios import ageing
from onceproof.harness.model.stores.databases import SQLITE

Phase = Literal["polled", "begun", "produced", "offsets-sent", "before-commit", "after-commit"]
Runtime = Literal["auto", "docker", "local"]
# The phases that the requests of an application tell.
SEEN_PHASES = tuple(phase for phase in get_args(Phase) if phase != "polled")
# The phases at which the coordinator knows the worker's transaction as open.
OPEN_PHASES = ("produced", "offsets-sent", "before-commit")
FAULTS_MAX = 100
TOPIC = r"[A-Za-z0-9._-]{1,249}"  # what Kafka allows
Count = Annotated[int, Field(gt=0, le=1_000_000)]
Share = Annotated[float, Field(ge=0, le=0.9)]
FEATURE = r"^[a-z][a-z0-9.]{0,99}$"
LEVEL_MAX = 32_767  # a level is an INT16 in Kafka's protocol
_OTHER_PLACEHOLDER = re.compile(r"(?<![$%{])\{(?!id\})[A-Za-z_]+\}")  # not ${HOME}, %{http_code} or {{end}}


def _as_text(given: Any) -> Any:
    return json.dumps(given) if isinstance(given, bool | int | float) else given


AS_TEXT = BeforeValidator(_as_text)  # for a text that may be written as a number or a boolean


class Strict(BaseModel):
    """A frozen model that refuses unknown keys and does not convert types."""

    model_config = ConfigDict(extra="forbid", frozen=True, strict=True, allow_inf_nan=False)


class Extended(Strict):
    """A table that has got further keys since its first release.

    These `_later_keys` are not stored while they have their defaults, since a campaign is resumed by a digest of plans.
    """

    _later_keys: ClassVar[tuple[str, ...]] = ()

    @model_serializer(mode="wrap")
    def _without_unused(self, serialize: SerializerFunctionWrapHandler) -> Any:
        unused = [key for key in self._later_keys if getattr(self, key) == type(self).model_fields[key].default]
        return {key: each for key, each in serialize(self).items() if key not in unused}


Command = Annotated[list[Annotated[str, Field(max_length=4_000, pattern=r"^[^\x00]*$")]], Field(max_length=100)]


class CommandsSpec(Strict):
    """The table `[cluster.commands]`: your commands that take the brokers of an existing cluster down and back.

    Each is a program with its arguments, in which `{id}` is the broker's id. They run in the current folder, one at a
    time and without a shell, and only with `--allow-commands`.

    - `kill`: the command that ends a broker at once, as SIGKILL does.
    - `start`: the command that starts a broker and then returns. It must also succeed if the broker is already running.
    - `stop`: the command that shuts a broker down cleanly.
    - `pause`: the command that freezes a broker while its connections stay open.
    - `resume`: the command that lets a frozen broker continue. It must also succeed if the broker is not frozen.
    - `timeout_s`: how many seconds a command may take, and how many more a broker may then take to answer again.
    """

    kill: Command
    start: Command
    stop: Command = []
    pause: Command = []
    resume: Command = []
    timeout_s: Annotated[float, Field(ge=1, le=600)] = 120

    @model_validator(mode="after")
    def _complete(self) -> "CommandsSpec":
        for name, words in (each for each in self if isinstance(each[1], list)):
            if (words or type(self).model_fields[name].is_required()) and not (words and words[0]):
                raise ValueError(f"{name}: the command is empty; allowed: a program with its arguments")
            if other := next(filter(None, map(_OTHER_PLACEHOLDER.search, words)), None):
                raise ValueError(f"{name}: {other[0]:.60}; allowed: the placeholder {{id}}")
        if bool(self.pause) != bool(self.resume):
            raise ValueError("pause and resume: only one is given; allowed: both or neither")
        return self


class ClusterSpec(Extended):
    """The table `[cluster]` of a scenario. Runs with equal tables can share a kept cluster.

    - `bootstrap`: the address of an existing test cluster, to use instead of starting one. That cluster may have any
      number of brokers. You must pass `--allow-writes`, and faults of brokers need `commands`.
    - `command_config`: with `bootstrap`, the path of a client.properties file, as for Kafka's own tools.
    - `commands`: with `bootstrap`, your commands that kill and start the brokers, in the table `[cluster.commands]`.
    - `proof`: with `bootstrap`, what a verdict may rely on. `client-protocol` judges runs without reading Kafka's
      internal topics. With the default, `full`, a run is `unknown` if an ACL hides one of those topics.
    - `system`: the system under test, as a registered name or `FILE.py:NAME`.
    - `version`: the version of that system. `onceproof run --kafka` overrides it.
    - `brokers`: the number of brokers that a run starts, which is always 3. The run also starts three controllers.
    - `features`: the feature levels with which the cluster is formatted, such as `{ "transaction.version" = 2 }`. Other
      features get the default level of the release.
    - `settings`: settings of the brokers and controllers, under Kafka's property names. They override onceproof's
      settings. onceproof stores or prints the value of a setting only if it is known not to be a secret.
    - `disk_mb`: gives each broker a separate file system of this many MB, for the fault `fill-disk` to fill. That file
      system is in memory, and needs root and the runtime `docker`. By default, the brokers share the machine's disk.
    - `aged`: makes things that normally take days happen within seconds. Write `true`, or list what should happen:
      `segments`, `compaction`, `retention`, `expiry` or `epochs`. A list may also have `retention-time` and
      `retention-size` for the outputs of a built-in workload, and `tiered` for tiered storage. The run is vacuous
      unless each of these was seen to happen. The run gets its own cluster, unless you list only `epochs`.
    - `runtime`: how the nodes run: as containers of Docker Compose (`docker`), or as processes on loopback (`local`).
      `auto` picks `docker` if a local Docker engine answers. `--runtime` overrides this key, and `plan.json` does not
      record it.
    """

    _later_keys: ClassVar = ("commands", "proof")

    bootstrap: Annotated[str, Field(max_length=2_000)] = ""
    command_config: Annotated[str, Field(max_length=4_000)] = ""
    commands: CommandsSpec | None = Field(default=None, repr=False)  # the arguments may be secrets
    proof: Literal["full", "client-protocol"] = "full"
    system: Annotated[str, Field(min_length=1)] = "kafka"
    version: str = DEFAULT_KAFKA
    brokers: Literal[3] = 3
    features: dict[Annotated[str, Field(pattern=FEATURE)], Annotated[int, Field(ge=0, le=LEVEL_MAX)]] = {}
    settings: dict[str, str | int | float | bool] = Field(default={}, repr=False)  # the values may be secrets
    disk_mb: Annotated[int, Field(ge=100, le=100_000)] | None = None
    runtime: Runtime = "auto"
    aged: Annotated[tuple[ageing.Part, ...], BeforeValidator(ageing.parts)] = ()

    @model_validator(mode="after")
    def _own_or_existing(self) -> "ClusterSpec":
        if self.bootstrap and (self.features or self.settings or self.disk_mb or self.system != "kafka"):
            raise ValueError(
                "bootstrap: cannot be combined with system, features, settings or disk_mb, which configure a new "
                "cluster"
            )
        if self.aged and (self.bootstrap or self.system != "kafka"):
            raise ValueError(
                "aged: cannot be combined with bootstrap or system; allowed only with a Kafka cluster that the run "
                "starts"
            )
        if self.command_config and not self.bootstrap:
            raise ValueError("command_config: allowed only with bootstrap")
        if self.commands and not self.bootstrap:
            raise ValueError("commands: allowed only with bootstrap")
        if self.proof != "full" and not self.bootstrap:
            raise ValueError(
                f"proof: {self.proof}; allowed only with bootstrap, since onceproof can always read the logs of a "
                "cluster that it starts"
            )
        return self

    def described(self) -> dict[str, Any]:
        """Return the table as a run stores it: without the runtime, and the values of settings that may be secrets."""
        left_out = {"runtime"} if self.aged else {"runtime", "aged"}  # explorations are resumed by a digest of this
        return {**self.model_dump(mode="json", exclude=left_out), "settings": redaction.shown(self.settings)}

    @property
    def release(self) -> str:
        """The Kafka release whose formats the nodes use: their own, or the default one for another system."""
        return self.version if self.system == "kafka" else DEFAULT_KAFKA

    @property
    def key(self) -> str:
        """What is equal for tables that one cluster can serve. A run ages the epochs of its own ids itself."""
        aged = sorted(set(self.aged) - {"epochs"})
        return json.dumps(self.model_dump(mode="json") | {"aged": aged}, sort_keys=True)

    @property
    def usual_listeners(self) -> bool:
        """Whether the brokers have the listeners of compose/kafka, the spare lanes and DIRECT among them."""
        return self.system == "kafka" and not self.bootstrap and not any("listener" in each for each in self.settings)

    @property
    def has_secrets(self) -> bool:
        """Whether a setting may be a secret."""
        return redaction.HIDDEN in redaction.shown(self.settings).values()


class MixSpec(Strict):
    """The table `[workload.mix]` of a scenario: the shares of a worker's transactions that are unusual.

    The seed draws each kind by itself, but a transaction that times out has no pause. In a worker's first
    transaction, each of the first three shares is 0 or at least one half.

    - `aborts`: the share of transactions that are aborted at a random phase, even while their records are in flight.
    - `timeouts`: the share of transactions that wait for about `transaction_timeout_ms`, and are then committed or
      aborted.
    - `pauses`: the share of transactions that wait at a random phase for up to half a second.
    - `empty`: the share of transactions that are preceded by an empty one, which has unchanged offsets or nothing at
      all.
    - `splits`: the share of transactions that are split in two, with the polled partitions and records divided at
      random.
    - `seeks`: the share of polls whose records are dropped and then read again from the committed offsets.
    """

    aborts: Share = 0.0
    timeouts: Share = 0.0
    pauses: Share = 0.0
    empty: Share = 0.0
    splits: Share = 0.0
    seeks: Share = 0.0


class WorkloadSpec(Extended):
    """The table `[workload]` of a scenario: the pipeline, its load and its clients.

    - `name`: the built-in pipeline to run, as a registered name or `FILE.py:NAME`. A scenario with `[app]` can instead
      have `[outputs]` tables, which say what the application must do.
    - `client`: the client library of the workers: `librdkafka` or `java`, optionally with a version, as in
      `java==3.9.2`. For `librdkafka`, give the version of the confluent-kafka package that contains it. Without a
      version, the workers use the one that comes with onceproof.
    - `workers`: the number of worker processes. A workload with an intermediate topic needs at least two.
    - `records`: the minimum number of inputs; a run with fewer acknowledged inputs is vacuous. The load continues
      beyond this number until the last fault has ended, but then slows down whenever the application lags behind.
    - `records_per_s`: the number of inputs that are sent per second.
    - `record_bytes`: the size of an input's value, in bytes.
    - `compression`: the `compression.type` of all producers, for both inputs and outputs.
    - `keys`: the number of distinct keys.
    - `key_skew`: the exponent of the Zipf distribution of the keys. With 0, all keys are equally frequent.
    - `partitions`: the number of partitions of the input topic and of each output topic.
    - `transaction_records`: the maximum number of inputs in a transaction.
    - `transaction_timeout_ms`: the producers' `transaction.timeout.ms`.
    - `message_timeout_ms`: the time in milliseconds after which a producer gives up on a record (`message.timeout.ms`,
      `delivery.timeout.ms`). It must not exceed `transaction_timeout_ms`.
    - `request_timeout_ms`: the time in milliseconds after which a client gives up on a request (`socket.timeout.ms`,
      `request.timeout.ms`). It is capped at `transaction_timeout_ms`.
    - `session_timeout_ms`: the consumers' `session.timeout.ms`, for the classic group protocol only. With
      `cluster.bootstrap`, the default is 6000, which is the lowest value that Kafka's default settings allow.
    - `group_protocol`: the consumers' `group.protocol`; the consumer protocol (KIP-848) needs Kafka 4.0 or later.
    - `assignor`: the consumers' partition assignor, for the classic group protocol only.
    - `static_member`: whether workers are static members of their group (`group.instance.id`, KIP-345).
    - `auto_offset_reset`: the consumers' `auto.offset.reset`.
    - `database`: the database for a workload that writes tables, or for an application that uses `{database}`. `sqlite`
      is a file in the run's folder, and `postgresql` is a server in the run's cluster, which faults can hit. You can
      also give the JDBC URL of your own PostgreSQL, in which `{env:NAME}` reads an environment variable. The run leaves
      its tables in that database.
    - `observer`: whether a consumer reads the outputs while the run is in progress. Without this live observer, the
      check `readers` is not judged.
    - `mix`: makes the workers abort, split and delay transactions at random. It needs a built-in workload that commits
      its offsets in transactions.
    """

    name: str = ""
    client: Annotated[str, Field(pattern=f"^{CLIENT}$")] = "librdkafka"
    workers: Annotated[int, Field(ge=1, le=4)] = 2
    records: Annotated[int, Field(gt=0, le=100_000_000)] = 50_000
    records_per_s: Annotated[int, Field(gt=0, le=200_000)] = 5_000
    record_bytes: Annotated[int, Field(ge=64, le=1_000_000)] = 200
    compression: Literal["none", "gzip", "lz4", "snappy", "zstd"] = "none"
    keys: Count = 1_000
    key_skew: Annotated[float, Field(ge=0, le=3)] = 0.0
    partitions: Annotated[int, Field(ge=1, le=64)] = 6
    transaction_records: Annotated[int, Field(gt=0, le=100_000)] = 500
    transaction_timeout_ms: Annotated[int, Field(ge=1000, le=900_000)] = 6_000
    message_timeout_ms: Annotated[int, Field(ge=500, le=900_000)] = 5_000
    request_timeout_ms: Annotated[int, Field(ge=500, le=60_000)] = 10_000
    session_timeout_ms: Annotated[int, Field(ge=1000, le=300_000)] = 4_000
    group_protocol: Literal["classic", "consumer"] = "classic"
    assignor: Literal["range", "roundrobin", "cooperative-sticky"] = "range"
    static_member: bool = False
    auto_offset_reset: Literal["earliest", "latest"] = "earliest"
    database: Annotated[str, Field(pattern=r"^(sqlite|postgresql|jdbc:postgresql:.+)$", max_length=1_000)] = SQLITE
    observer: bool = True
    mix: MixSpec | None = None
    _later_keys = ("mix",)


class When(Strict):
    """A moment in a worker's processing: a phase of one of its transactions.

    - `worker`: the number of the worker, counted from 0.
    - `phase`: the phase of the transaction at which the fault starts.
    - `count`: which of the worker's transactions is meant, counted from 1 across all of its restarts. If that
      transaction does not reach the phase, the next one that does is used. Transactions that an application commits
      before the load begins are not counted.
    """

    worker: Annotated[int, Field(ge=0, le=3)]
    phase: Phase
    count: Count


class FaultSpec(Extended):
    """The keys of every fault; the model of each fault adds its own. It needs `at_s`, `when` or `after`.

    - `name`: the fault, as a registered name or `FILE.py:NAME`.
    - `at_s`: starts the fault this many seconds after the first inputs were sent.
    - `from_start`: whether `at_s` counts from the start of the workers instead. The fault can then hit them while they
      find their coordinators, get their producer ids and join their group. You cannot use this key with `[app]`.
    - `when`: starts the fault when a worker reaches a phase of a transaction. The worker waits there until the fault is
      injected.
    - `after`: starts the fault when an earlier fault has ended. Give the number of that fault, counted from 0. If you
      also set `at_s` or `when`, their seconds or transactions count from that moment.
    - `lasts_s`: how many seconds the fault lasts, unless it is a fault that ends by itself. A fault of three seconds or
      more may be extended until a transaction has been committed.
    - `recover`: whether a fault with `after` also waits for a full recovery. That means that all earlier faults have
      ended, the replicas are in sync, each worker has committed again, and the backlog of inputs is committed. If the
      recovery takes 60 s longer than the workers' own time-outs, they count as hung and are restarted.
    - `optional`: whether the run still counts if this fault does not take effect. Together with `recover`, it also
      counts if the workers hang until they are restarted. The event `fault-outcome` in the history says what happened.
    """

    awaits_recovery: ClassVar[bool] = False  # whether the fault's own code does what `recover` asks for
    name: str
    at_s: Annotated[float, Field(ge=0, le=3600)] | None = None
    from_start: bool = False
    when: When | None = None
    after: Annotated[int, Field(ge=0, lt=FAULTS_MAX)] | None = None
    lasts_s: Annotated[float, Field(gt=0, le=600)] = 5.0
    recover: bool = False
    optional: bool = False
    _later_keys: ClassVar[tuple[str, ...]] = ("from_start",)

    @property
    def stops(self) -> Mapping[str, When]:
        """The moments at which a worker stops and waits for the nemesis, by the suffix of the stop's id.

        The id of a stop is the fault's id followed by this suffix.
        """
        return {"": self.when} if self.when else {}

    @property
    def first_stops(self) -> Mapping[str, When]:
        """Those of the `stops` whose transactions count from the start of the run, and not from another fault."""
        return {moment: when for moment, when in self.stops.items() if moment or self.after is None}

    def topics(self, workload: Pipeline) -> Sequence[str]:
        """Return the topics that the fault's key `topic` may name, by the workload's own names."""
        return workload.topics

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:  # noqa: ARG002
        """Return the key that this pipeline cannot have, what it is and what is allowed; empty if there is none."""
        return ""

    def wrong_dependency(self, is_owned: Mapping[str, bool]) -> str:  # noqa: ARG002
        """Return the key that `Scenario.fallible_dependencies` do not allow, as `unfit` does."""
        return ""

    @model_validator(mode="after")
    def _starts_once(self) -> "FaultSpec":
        starts = sum(each is not None for each in (self.at_s, self.when))
        if starts > 1 or (starts == 0 and self.after is None):
            raise ValueError(
                "say when the fault starts: give at_s, when or after (after can also be combined with one of the "
                "other two)"
            )
        if self.from_start and (self.at_s is None or self.after is not None):
            raise ValueError("from_start: allowed only with at_s, not with when or after")
        return self


class RecordedFault(FaultSpec):
    """The keys of a fault by file, as a run folder has them. Their model is code of the file, which is not loaded."""

    model_config = ConfigDict(extra="allow", frozen=True, strict=True)
    _traits: Any = None  # as its plan has them (`traits.record`); not a field, since the fault may have any key


class RandomSpec(Extended):
    """The table `[random]` of a scenario: faults drawn from the seed, in addition to those under `[[faults]]`.

    - `periods`: the number of periods with random faults. Each period has one to three faults, except that one period
      in four has none.
    - `period_s`: the length of a period in seconds.
    - `idle`: whether a period may have no fault. With `false`, each period has at least one fault that fits the
      scenario.
    """

    periods: Annotated[int, Field(ge=1, le=100)] = 2
    period_s: Annotated[float, Field(ge=20, le=600)] = 30.0
    idle: bool = True
    _later_keys = ("idle",)
