"""What a store declares of an input or output. pipeline.json has it, so a verdict needs no code of the store."""

from dataclasses import dataclass
from typing import Literal

from onceproof.harness.model.applications.selector import NO_OTHER_FIELDS

Mode = Literal["refused", "outage", "answer-lost", "throttled", "slow", "killed", "held", "items-refused"]
Maintenance = Literal["compaction", "expiry"]
Server = Literal["s3", "catalog"]


@dataclass(frozen=True, kw_only=True)
class StoreTraits:
    """The defaults are those of an unordered set of rows that exists outside of a run, and cannot be disturbed.

    `noun`          what it is called, such as `table`
    `row`           what one output is called, before the name of the sink: `a row of the table`
    `placeholder`   the word of a placeholder in `[app]` that it has beside `{store:NAME}`
    `log`           whether it is a topic of the cluster: partitions, an order, transactions, and offsets to read it by
    `changelog`     whether a row replaces the earlier ones with its key, and one without a value deletes them
    `provided`      whether a run gives it an empty folder, and the application must be told where the store is. Any
                    other is shared between runs, and gets a location that is generated for the run.
    `formatted`     whether values are bytes in a format that the application chooses, and not JSON made of columns
    `counted`       whether its size is the number of its rows
    `located`       whether a row says where it is, or why it cannot be read; its value must then be JSON
    `shared`        whether every run writes to the same place in it, so that runs cannot be side by side
    `read_after_stop`  whether it can be read only once the instances have stopped
    `buffered`      whether a write that it has taken may be visible only later, as far as onceproof knows
    `observed`      whether the run records each write with its answer
    `modes`         the ways in which its writes can be disturbed
    `node`          the role of the cluster's node that may keep it, such as `database`
    `node_modes`    those of `modes` that need that node
    `commits_late`  whether the rows of an input can be committed out of their order
    `commits`       how the store proxy sees its writes take effect: by requests that are refused if another has come
                    between (`conditional`), or that `overwrite`; empty if it does not see them
    `maintenance`   what a run can do to it as another client: rewrite its files, or let its old versions expire
    `servers`       the servers of the run that keep it, which are then started early
    `called`        whether it is an input whose steps are calls, which are answered
    """

    __pydantic_config__ = NO_OTHER_FIELDS
    noun: str
    row: str
    placeholder: Literal["store", "topic", "table", "file", "service"] = "store"
    log: bool = False
    changelog: bool = False
    provided: bool = False
    formatted: bool = False
    counted: bool = True
    located: bool = False
    shared: bool = False
    read_after_stop: bool = False
    buffered: bool = False
    observed: bool = False
    modes: tuple[Mode, ...] = ()
    node: str = ""
    node_modes: tuple[Mode, ...] = ()
    commits_late: bool = False
    commits: Literal["", "conditional", "overwrite"] = ""
    maintenance: tuple[Maintenance, ...] = ()
    servers: tuple[Server, ...] = ()
    called: bool = False

    @property
    def staged(self) -> bool:
        """Whether a writer can leave rows in it that a later commit makes visible, as in a folder or a lake table."""
        return self.buffered or bool(self.commits) or (self.provided and not self.observed)


HTTP_API = StoreTraits(noun="list of requests", row="a request to", called=True)
SQL = "sql"  # the kind of an input whose samples are transactions
SQL_SESSION = StoreTraits(noun="list of transactions", row="a transaction of", called=True)
KAFKA_LOG = StoreTraits(
    noun="topic",
    row="a record of the topic",
    placeholder="topic",
    log=True,
    changelog=True,
    formatted=True,
    observed=True,
    modes=("refused", "outage", "answer-lost", "held"),
)
