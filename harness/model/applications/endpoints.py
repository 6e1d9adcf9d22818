"""The keys that inputs and outputs of a scenario have in common: where their records are, and how they are encoded."""

import re
from pathlib import Path
from typing import Annotated, Any

from pydantic import AfterValidator, BeforeValidator, Field, ValidationError, field_validator, model_validator

from onceproof.harness.base import foreign
from onceproof.harness.base.errors import BadInput
from onceproof.harness.codecs import schema_files
from onceproof.harness.codecs.codec import Codec, Format
from onceproof.harness.model import registry
from onceproof.harness.model.applications import selector, templates
from onceproof.harness.model.scenarios import problems
from onceproof.harness.model.spec import TOPIC, Extended, Strict
from onceproof.harness.model.stores.databases import OF_THE_RUN, OTHER_DATABASE
from onceproof.harness.model.stores.store_traits import StoreTraits

PARTITIONS_MAX = 64
# With these the brokers would remove records that are yet to be judged.
_REMOVING = ("retention.ms", "retention.bytes", "min.compaction.lag.ms", "max.compaction.lag.ms")


def _selects(text: str) -> str:
    if text:
        selector.parse(text)
    return text


def _known_database(url: Any) -> Any:
    if isinstance(url, str) and (other := re.match(r"jdbc:(?!postgresql:)\w+", url)):
        raise ValueError(f"{other[0]:.40}; allowed: jdbc:postgresql:…, {{env:NAME}}, {{database}}; {OTHER_DATABASE}")
    return url


def _topic(text: str) -> str:
    name = templates.fill(text, {"prefix": "p", "group": "g"})
    if text and (not re.fullmatch(TOPIC, name) or name in (".", "..") or name.startswith("__")):
        raise ValueError(
            "allowed: up to 249 letters, digits, dots, underscores and dashes, not starting with __; {prefix} and "
            "{group} are filled in"
        )
    return text


NAME_PATTERN = r"^[A-Za-z0-9][A-Za-z0-9._-]{0,199}$"
Name = Annotated[str, Field(pattern=NAME_PATTERN)]
Text = Annotated[str, Field(min_length=1, max_length=10_000, pattern=r"^[^\x00]*$")]
_JDBC = r"^(jdbc:postgresql:.+|\{env:\w+\}|\{database\})?$"
Jdbc = Annotated[str, Field(pattern=_JDBC, max_length=1_000), BeforeValidator(_known_database)]
Selects = Annotated[str, AfterValidator(_selects)]


class FormatSpec(Strict):
    """A key `key_format` or `value_format`: the name of a format, or a table with these keys.

    - `name`: the name of the format. `text` is UTF-8, and `short`, `integer`, `long`, `float` and `double` are Kafka's
      serdes for numbers. `raw` means that you declare no format.
    - `schema`: the schema file: an `.avsc` file, a `.proto` file, a Protobuf descriptor set or, with `registry`, a JSON
      Schema. An output that sets `registry` needs no schema file.
    - `message`: the name of the Protobuf message, if the file has several.
    - `registry`: whether records are in the wire format of Confluent's Schema Registry, with the id of their schema.
    """

    name: Format = "raw"
    file: Annotated[str, Field(alias="schema", max_length=4_000, pattern=r"^[^\x00]*$")] = ""
    message: Annotated[str, Field(max_length=400)] = ""
    registry: bool = False
    model_config = Strict.model_config | {"serialize_by_alias": True}

    @model_validator(mode="before")
    @classmethod
    def _by_name(cls, given: Any) -> Any:
        return {"name": given} if isinstance(given, str) else given

    @model_validator(mode="after")
    def _fits(self) -> "FormatSpec":
        if self.file and self.name not in ("avro", "protobuf") and not (self.name == "json" and self.registry):
            raise ValueError("schema: allowed only with the formats avro and protobuf, or with json if registry is set")
        if self.message and self.name != "protobuf":
            raise ValueError("message: allowed only with the format protobuf")
        if self.registry and self.name not in ("avro", "protobuf", "json"):
            raise ValueError("registry: allowed only with the formats avro, protobuf and json")
        return self

    def codec(self) -> Codec:
        """Return the codec, with its schema. Raises BadInput when the file cannot be used."""
        return schema_files.load(self.name, Path(self.file) if self.file else None, self.message, self.registry)


class EndpointSpec(Extended):
    """The keys of every input and output.

    - `topic`: the name of the topic on the cluster, which may contain `{prefix}` and `{group}`. By default, the run
      generates a name. With `app.names = "fixed"`, it uses the NAME of this table instead.
    - `partitions`: the number of partitions of the topic (default: `workload.partitions`).
    - `config`: settings of the topic, such as `{ "cleanup.policy" = "compact" }`. Unless the cluster is aged, retention
      and compaction are suspended, because every record is judged.
    - `jdbc`: the JDBC URL of a PostgreSQL database, if the records are rows of a table instead of a topic. Write
      `{database}` for the run's own database (`workload.database`). `{env:NAME}` reads all or part of the URL from an
      environment variable, whose value is never stored. Pass the table's name to the application as `{table:NAME}`.
    - `key_format`: how the keys of the records are encoded.
    - `value_format`: how the values of the records are encoded.
    """

    topic: Annotated[str, AfterValidator(_topic)] = ""
    partitions: Annotated[int, Field(ge=1, le=PARTITIONS_MAX)] | None = None
    config: dict[Annotated[str, Field(pattern=r"^[a-z][a-z0-9.]{0,99}$")], str | int | float | bool] = Field(default={})
    jdbc: Jdbc = ""
    key_format: FormatSpec = FormatSpec()
    value_format: FormatSpec = FormatSpec()

    @field_validator("config")
    @classmethod
    def _keeps_records(cls, config: dict[str, Any]) -> dict[str, Any]:
        if name := next((name for name in _REMOVING if name in config), ""):
            raise ValueError(
                f"{name}: this setting would remove records before they are judged; allowed: other topic settings"
            )
        return config

    @property
    def settings(self) -> dict[str, str]:
        """`config` as Kafka takes it."""
        return {name: str(each).lower() if isinstance(each, bool) else str(each) for name, each in self.config.items()}

    @property
    def stores(self) -> dict[str, dict[str, Any]]:
        """The keys that name a store, each as the table `store` that it stands for. Only one may be given."""
        return {"jdbc": {"name": "table", "url": self.jdbc}} if self.jdbc else {}

    @property
    def in_database_of_run(self) -> bool:
        """Whether its `jdbc` is the database of the run."""
        return self.jdbc == OF_THE_RUN

    @property
    def store_key(self) -> str:
        """The key that names its store, for messages; empty if none does."""
        return next(iter(self.stores), "")

    @property
    def kind(self) -> str:
        """The name of its store."""
        return str(self.stores[self.store_key]["name"]) if self.stores else "topic"

    @property
    def params(self) -> dict[str, Any]:
        """The keys of its store."""
        return {key: each for key, each in self.stores.get(self.store_key, {}).items() if key != "name"}

    @property
    def traits(self) -> StoreTraits:
        """What its store declares. That is loaded, and must have no `store_problem`."""
        store = registry.store(self.kind)
        return store.traits(store.params.model_validate(self.params))

    def store_problem(self, *, run: bool) -> str:
        """Return why its store cannot be used in a run, or else by `reconcile`, as `key: problem`; empty if it can."""
        key, *others = self.stores or [""]
        if others:
            return f"{others[0]}: cannot be combined with {key}; allowed: one store"
        try:
            store = registry.store(self.kind)

            def examined() -> str:
                try:
                    params = store.params.model_validate(self.params)
                except ValidationError as error:
                    return problems.first(error, store.params).removeprefix("scenario: ")
                declared = isinstance(store.traits(params), StoreTraits)
                return str(params.problem(run=run) or "") if declared else "its method traits returns no StoreTraits"

            problem = foreign.call(f"store {self.kind!r}: it cannot be used", examined)
        except BadInput as error:
            return f"{key}: {error}"
        own, _, says = problem.partition(": ")
        if own.partition(".")[0] not in {*store.params.model_fields, *self.params}:
            return problem and f"{key}: {problem}"
        return f"{key}: {says}" if isinstance(getattr(self, key), str) else f"{key}.{problem}"

    def key_of_topics(self) -> str:
        """Return the first key that is set and that only a topic can have; empty if there is none."""
        given = (self.topic, self.partitions, self.config, self.key_format.name != "raw")
        return next(
            (key for key, each in zip(("topic", "partitions", "config", "key_format"), given, strict=True) if each), ""
        )
