"""The tables `[outputs.NAME]` and `[model]` of a scenario: what an application must do.

    [outputs.enriched]              level 0: only the log and the requests are judged
    input = "json: $.order.id"      level 1: which input an output comes from
    each = "1"

    [model]                         level 2: what is right
    sql = "SELECT key, sum(amount) AS total FROM inputs GROUP BY key"
    compare = "final-per-key"

They stand in the place of a workload's name.
"""

import re
from typing import Annotated, Any, Literal

from pydantic import (
    AfterValidator,
    Field,
    JsonValue,
    WithJsonSchema,
    field_validator,
    model_validator,
)

from onceproof.harness.model import registry
from onceproof.harness.model.applications import selector, services
from onceproof.harness.model.applications.endpoints import EndpointSpec, Name, Text
from onceproof.harness.model.applications.services import ServiceSpec
from onceproof.harness.model.pipelines.pipeline import Compare, Guarantee
from onceproof.harness.model.spec import AS_TEXT, Extended, Strict
from onceproof.harness.model.stores.databases import OF_THE_RUN
from onceproof.harness.model.stores.store import DependencyTableSpec, Selecting, StoreSpec

_EACH = re.compile(r"([0-9]{1,2})(?:\.\.([0-9]{1,2}))?")
_EACH_MAX = 20
_NAME_OR_TABLE = {"anyOf": [{"type": "string"}, {"type": "object"}]}
FileFormat = Literal["jsonl", "avro", "parquet"]


def _selects(text: str) -> str:
    if text and (text.lstrip().startswith("header") or services.part(text) is None):
        try:
            selector.parse(text)
        except ValueError as error:
            raise ValueError(f"{error}; with service also {services.FORMS}") from None
    return text


Selects = Annotated[str, AfterValidator(_selects)]


class OutputSpec(EndpointSpec):
    """A table `[outputs.NAME]` of a scenario: a topic, or another store, to which the application writes.

    A row of a table or file is compared as if it were the value of a record, with a JSON field for each column; its
    column `key`, if it has one, is the key. So is the body of a call.

    - `store`: the store that holds this output, if it is not a topic. Give a registered name or `FILE.py:NAME`, or a
      table with that `name` and the store's settings. `{store:NAME}` gives the application its location. The keys
      `jdbc`, `service` and `file` are short forms for three stores.
    - `table`: with `jdbc = "{database}"`, the fixed name under which the application or its migrations create the
      table, such as `invoices` or `billing.invoices`. By default, the run generates a name. With `app.names = "fixed"`
      it uses the name of the output, unless the application uses `{table:NAME}`.
    - `service`: makes this output an HTTP endpoint that the run provides. Write `true`, or a table that says how the
      endpoint responds. `{service:NAME}` gives the application its URL, and each call that takes effect counts as an
      output.
    - `file`: makes this output a folder of files: `jsonl` (or `true`) for JSON lines, `avro` or `parquet`.
      `{file:NAME}` gives the application the folder, and each line or row of a committed file counts as an output.
    - `input`: where an output has the id of the input that it came from. Write `key`, `value`, `json: $.PATH` (a field
      of the value, in any format), `key: $.PATH`, `header: NAME`, or `sql: EXPRESSION` over the bytes `key` and
      `value`. For an HTTP call, you can also write `path: REGEX` or `query: NAME`. Without this key, outputs are not
      compared with inputs (level 0).
    - `from_inputs`: the inputs whose records should have outputs here (default: the first input that is not preloaded).
    - `each`: how many outputs each input has here, such as `1`, `3` or `0..1`. You do not need this key if a model with
      `compare = "each"` gives the outputs. With `final-per-key`, the default is `0..1`, because a later input replaces
      a row. With episodes, `0..1` says that the samples cause nothing here, as in a dead-letter topic.
    - `instead_of`: the name of another output to which this one is the alternative. Each input must reach exactly one
      of the two, as with a dead-letter topic.
    - `order`: whether the outputs from one input partition must keep their order within each output partition
      (`per-partition`), or may come in any order (`none`). The default is `none` with `final-per-key`, with a join of
      two streams, and with a window. Episodes compare the order of the records of each key.
    - `partition`: whether an output must go to the same partition number as its input (`input`), or may go to `any`
      partition.
    - `columns`: where an output has each column of the model, written in the same forms as `input`. By default, the
      columns `key` and `value` are the output's key and value, and any other column is a field of its value.
    - `internal`: whether this is an internal topic, such as one between two stages. Its transactions are checked, but
      its records are not compared with the inputs.
    - `guarantee`: with episodes, what you promise for this output (default: `app.guarantee`). For example, a table
      may be written exactly once, and the topic of its outbox at least once.
    - `latest`: with episodes, whether only the last record of each key is compared, as for a topic of updates in which
      a cache may leave some out.
    - `mirrors`: with episodes, the PostgreSQL table that this topic must equal if only the last record of each key is
      kept. That holds for all rows, also for those from before the application started. A record may be a plain row,
      Debezium's change event, or a tombstone. Write `DEPENDENCY.TABLE` for a table of a dependency.
    """

    input: Selects = ""
    from_inputs: Annotated[tuple[Name, ...], Field(strict=False, max_length=8)] = ()
    each: Annotated[str, AS_TEXT] = "1"
    instead_of: str = ""
    order: Literal["per-partition", "none"] = "per-partition"
    partition: Literal["any", "input"] = "any"
    columns: dict[Annotated[str, Field(pattern=r"^[A-Za-z_]\w{0,79}$")], Annotated[Selects, Field(min_length=1)]] = (
        Field(default={})
    )
    internal: bool = False
    service: ServiceSpec | None = None
    file: FileFormat | None = None
    store: Annotated[dict[str, JsonValue], WithJsonSchema(_NAME_OR_TABLE)] | None = None
    table: Annotated[str, Field(max_length=200, pattern=r"^[^\x00-\x1f{}]*$")] = ""
    guarantee: Guarantee | None = None
    latest: bool = False
    mirrors: Annotated[str, Field(max_length=400, pattern=r"^[^\x00-\x1f{}]*$")] = ""
    _later_keys = ("service", "file", "store", "table", "guarantee", "latest", "mirrors")

    @field_validator("store", mode="before")
    @classmethod
    def _a_store(cls, given: Any) -> Any:
        """The store is not loaded here, so that the plan of a run can be read without it."""
        table = {"name": given} if isinstance(given, str) else given
        if table is not None and not (isinstance(table, dict) and isinstance(table.get("name"), str)):
            raise ValueError("allowed: the name of a store, or a table with name and the store's keys")
        return table

    @field_validator("service", mode="before")
    @classmethod
    def _a_service(cls, given: Any) -> Any:
        if isinstance(given, bool):
            return {} if given else None
        if not isinstance(given, dict | ServiceSpec | None):
            raise ValueError(f"allowed: true, or a table with {', '.join(ServiceSpec.model_fields)}")
        return given

    @field_validator("file", mode="before")
    @classmethod
    def _a_format(cls, given: Any) -> Any:
        return ("jsonl" if given else None) if isinstance(given, bool) else given

    @field_validator("each")
    @classmethod
    def _a_range(cls, text: str) -> str:
        least, most = _range(text)
        if not least <= most <= _EACH_MAX or not most:
            raise ValueError(f"allowed: a number from 1 to {_EACH_MAX}, or a range such as 0..1")
        return text

    @property
    def least(self) -> int:
        """The least number of outputs that an input has."""
        return _range(self.each)[0]

    @property
    def most(self) -> int:
        """The greatest number of outputs that an input has."""
        return _range(self.each)[1]

    @property
    def stores(self) -> dict[str, dict[str, Any]]:
        """The keys that name a store, each as the table `store` that it stands for. Only one may be given."""
        tables: dict[str, Any] = {
            "service": self.service and {"name": "service", **self.service.model_dump(mode="json")},
            "file": self.file and {"name": "file", "format": self.file},
            "store": self.store,
        }
        return super().stores | {key: each for key, each in tables.items() if each}

    @property
    def dependency(self) -> str:
        """The dependency of which it is a table; empty if it is elsewhere."""
        has_key = issubclass(registry.store(self.kind).params, DependencyTableSpec)
        return str(self.params.get("dependency", "")) if has_key else ""

    @property
    def built_in_address(self) -> str:
        """The `HOST:PORT` from which the connections of the application are led to it; empty if there is none."""
        return self.service.address if self.service else ""

    @property
    def selectors(self) -> dict[str, str]:
        """The selectors that are given, by their keys."""
        given = {"input": self.input, **{f"columns.{name}": text for name, text in self.columns.items()}}
        return {key: text for key, text in given.items() if text}

    def texts(self) -> list[str]:
        """Return the values of its store that may have placeholders of `[app]`, without their `{env:NAME}`."""
        params = registry.store(self.kind).params.model_validate(self.params)
        return [re.sub(r"\{env:\w+\}", "", each) for each in params.texts()] if isinstance(params, StoreSpec) else []

    def problem(self, *, run: bool = True) -> str:
        """Return the first key that does not fit the others, or a `run`, as `key: problem`; empty if all do."""
        if problem := self.store_problem(run=run):
            return problem
        traits = self.traits
        if self.table and not (run and self.in_database_of_run):
            return f'table: allowed only with jdbc = "{OF_THE_RUN}", since that database is empty when a run begins'
        if self.mirrors and (not traits.log or self.internal or self.order == "none"):
            return 'mirrors: allowed only for a topic that has neither `internal` nor order = "none"'
        if not traits.log and self.partition == "input":
            return f"partition: cannot be combined with {self.store_key}, since rows have no order and no partition"
        decoded = self.value_format.name != "raw" and (not traits.formatted or self.value_format.registry)
        if not traits.log and (key := self.key_of_topics() or ("value_format" if decoded else "")):
            return f"{key}: allowed only for a topic, not for a {traits.noun}"
        for key, text in self.selectors.items():
            if problem := self._wrong_selector(text):
                return f"{key}: {problem}"
        formats = {self.key_format.name, self.value_format.name} - {"raw"}
        if self.internal and (not traits.log or self.input or self.columns or self.instead_of or formats):
            return "internal: allowed only for a topic that sets none of input, columns, instead_of and the formats"
        if (self.instead_of or self.from_inputs) and not self.input:
            given = "from_inputs" if self.from_inputs else "instead_of"
            return (
                f"input: missing, but instead_of and from_inputs need it; remove {given} if the outputs do not name "
                "their inputs"
            )
        return ""

    def _wrong_selector(self, text: str) -> str:
        if isinstance(store := registry.store(self.kind), Selecting):
            return store.wrong_selector(text)
        part = services.part(text)
        if part and part.kind != "header":
            return f"{text:.80}; allowed only with service"
        allowed = f"allowed with {self.store_key}: json: $.PATH, key, value, sql: EXPRESSION"
        return f"{text:.80}; {allowed}" if part and not self.traits.log else ""

    @property
    def headers(self) -> set[str]:
        """The names of the headers of records that are read."""
        named = (text.partition(":") for text in self.selectors.values() if self.traits.log)
        return {name.strip() for kind, _, name in named if kind.strip() == "header"}


class WindowSpec(Strict):
    """The key `window` of `[model]`: the windows of event time by which its query groups or joins.

    - `size_s`: the size of a window in seconds; of a session, its gap; of a join, the greatest difference in time.
    - `grace_s`: for how many seconds of event time after its end a window takes late records.
    """

    size_s: Annotated[float, Field(ge=0.001, le=1e9)]
    grace_s: Annotated[float, Field(ge=0, le=1e9)] = 0.0


class ModelSpec(Extended):
    """The table `[model]` of a scenario: what is right, as Spark SQL over the inputs, or as a run without faults.

    - `sql`: a Spark SQL query that says what the outputs must contain. Each input is a view with the NAME of its table,
      in which `.` and `-` become `_`. The view `inputs` is the first input that is not preloaded. A view has the
      columns `number`, `partition`, `offset`, `key` and `value`. It also has `timestamp` if the query uses it, and
      `amount` and `text` for a generated JSON load. With `compare = "each"`, the query returns one row for each output,
      with the `number` of its input. Otherwise it returns `key` or, for a table, the key as its first column. All
      further columns are compared with the outputs according to their types. If there are several outputs, a column
      `topic` says which one a row is for.
    - `reference`: write `fault-free` to use reference runs instead of `sql`. The application is run twice more on the
      same load without faults, and whatever is the same in both runs becomes the model.
    - `ignore`: with `reference`, further fields that are not compared, such as `value.processed_at`.
    - `compare`: what is compared with the model. `each` compares the outputs of each input, and `final-per-key` the
      last output of each key. `steps` compares all outputs of each key, in the order of the model's column `number`.
    - `tolerance`: by how much a number that is not an integer may differ from the model's.
    - `window`: the size and the grace period of the application's windows or of its join. A window that is still open
      when the load ends needs no output.
    - `once`: with `final-per-key`, whether each key must be written only once, as a window's result is when the window
      closes.
    - `deleted`: with `final-per-key`, the name of a boolean column of the query that marks deleted keys. Where it is
      true, the key must have no output. The column itself is not compared.
    """

    sql: Text | None = None
    reference: Literal["fault-free"] | None = None
    ignore: Annotated[
        tuple[Annotated[str, Field(pattern=r"^(key|value)([.\[].{1,400})?$")], ...], Field(strict=False, max_length=100)
    ] = ()
    compare: Compare = "each"
    tolerance: Annotated[float, Field(ge=0)] = 0.0
    window: WindowSpec | None = None
    once: bool = False
    deleted: Annotated[str, Field(pattern=r"^([A-Za-z_]\w{0,79})?$")] = ""
    _later_keys = ("window", "once", "deleted")

    @model_validator(mode="after")
    def _one_kind(self) -> "ModelSpec":
        if (self.sql is None) == (self.reference is None):
            raise ValueError("give exactly one of sql and reference")
        if self.ignore and not self.reference:
            raise ValueError("ignore: allowed only with reference; a query compares only the columns that it returns")
        if self.window and self.sql is None:
            raise ValueError("window: allowed only with sql")
        if self.deleted and (self.sql is None or self.compare != "final-per-key"):
            raise ValueError('deleted: allowed only with sql and compare = "final-per-key"')
        if self.once and self.compare != "final-per-key":
            raise ValueError('once: allowed only with compare = "final-per-key"')
        return self


def _range(text: str) -> tuple[int, int]:
    """Return the least and the greatest number of outputs; (1, 0) if the text is no range."""
    found = _EACH.fullmatch(text)
    return (int(found[1]), int(found[2] or found[1])) if found else (1, 0)
