"""A scenario that reproduces a published bug names its issue and the versions in which it is fixed.

    [bug]
    issue = "KAFKA-17754"

    [[bug.fixed]]                    # the bug is fixed if all keys of one such table match
    transaction_version = [2]        # the version in force, the lower of the client's and the brokers'

    [[bug.reached]]                  # evidence that the run has reached the bug's path
    says = "the coordinator answered the late commit"
    sql = "SELECT * FROM history WHERE event = 'request-answered'"

    [expect]
    findings = ["aborted-read"]      # expected where the bug is not fixed; or client_error = { … }, for liveness

The result of a run is `proved` if the expectation is met, `refuted` if the run is valid although it reached the bug's
path, and `not seen` if it is valid and the scenario names no evidence of that path. Otherwise it has no result.
It is as expected if it agrees with `fixed` for its client, brokers and versions.
"""

import re
from typing import Annotated, Literal

from packaging.specifiers import InvalidSpecifier, SpecifierSet
from pydantic import Field, field_validator

from onceproof.harness.artifacts import clients
from onceproof.harness.model.spec import Strict
from onceproof.harness.record.events import ClientError
from onceproof.harness.record.history import Events

Result = Literal["proved", "refuted", "not seen", ""]
TransactionVersion = Annotated[int, Field(ge=0, le=2)]


class FixedSpec(Strict):
    """A table `[[bug.fixed]]`: versions in which the bug is fixed. Keys that are not set match everything.

    - `kafka`: the Kafka versions that have the fix, as a version specifier such as `>=4.2.0`.
    - `client`: the client library that has the fix, `librdkafka` or `java`.
    - `client_version`: the versions of the client library that have the fix, as a version specifier.
    - `transaction_version`: the values of `transaction.version` with which the bug does not occur. The value that
      counts is the lower of the client's and the brokers'.
    """

    kafka: str = ""
    client: clients.Family | None = None
    client_version: str = ""
    transaction_version: Annotated[tuple[TransactionVersion, ...], Field(strict=False)] = ()

    @field_validator("kafka", "client_version")
    @classmethod
    def _specifies(cls, text: str) -> str:
        try:
            SpecifierSet(text)
        except InvalidSpecifier:
            raise ValueError("expected a version specifier such as >=4.2.0") from None
        return text

    @property
    def says(self) -> str:
        """The versions in words: `Kafka >=4.2.0 and transaction version 2`."""
        parts = {
            "Kafka": self.kafka,
            "the client": f"{self.client or ''}{self.client_version}",
            "transaction version": " or ".join(map(str, self.transaction_version)),
        }
        return " and ".join(f"{what} {each}" for what, each in parts.items() if each)

    def holds(self, *, kafka: str, client: str, transaction_version: int) -> bool:
        """Return whether all keys match a Kafka version, a client (`java==3.9.2`) and the version in force."""
        return (
            kafka in SpecifierSet(self.kafka)
            and self.client in (None, clients.family(client))
            and clients.in_use(client) in SpecifierSet(self.client_version)
            and (not self.transaction_version or transaction_version in self.transaction_version)
        )


class ReachedSpec(Strict):
    """A table `[[bug.reached]]`: one step on the path to a bug, which the releases with its fix take too.

    Name every step without which the bug would do no harm.

    - `says`: what must have happened, such as `the coordinator answered the late commit`.
    - `sql`: a query in Spark SQL that has a row only if it happened. It can read the tables `requests` and `states`,
      and `history` with the columns `at`, `event`, `source`, `fault`, `transaction`, and `json` for the whole event.
      Without `[app]`, the first needs `requests = true` in `[collect]`. The events at a fault's `until` have a `fault`
      such as `0-hold-request/until`.
    """

    says: Annotated[str, Field(min_length=1)]
    sql: Annotated[str, Field(min_length=1)]

    @property
    def reads_requests(self) -> bool:
        """Whether its query names that table, outside of strings and comments."""
        return bool(re.search(r"(?i)\brequests\b", re.sub(r"'[^']*'|--.*", "", self.sql)))


class BugSpec(Strict):
    """The table `[bug]` of a scenario: the bug that it reproduces.

    - `issue`: the id of the bug in its issue tracker, such as `KAFKA-17754`.
    - `transaction_version`: the values of `transaction.version` under which the scenario's faults can take effect. A
      matrix skips other combinations. An empty list means all values.
    - `fixed`: the versions in which the bug is fixed. It counts as fixed if any one of these tables matches.
    - `reached`: the steps that a run must show before it can refute the bug. Without any, a valid run says `not seen`.
    """

    issue: Annotated[str, Field(min_length=1)]
    transaction_version: Annotated[tuple[TransactionVersion, ...], Field(strict=False)] = ()
    fixed: Annotated[tuple[FixedSpec, ...], Field(strict=False)] = ()
    reached: Annotated[tuple[ReachedSpec, ...], Field(strict=False)] = ()

    def affects(self, *, kafka: str, client: str, transaction_version: int) -> bool:
        """Return whether the bug is not fixed in these versions, which are those of `FixedSpec.holds`."""
        where = {"kafka": kafka, "client": client, "transaction_version": transaction_version}
        return not any(each.holds(**where) for each in self.fixed)  # type: ignore[arg-type]


class ClientErrorSpec(Strict):
    """The key `client_error` of `[expect]`: an error that a worker's client must have reported.

    - `call`: the client call that failed, such as `commit` or `abort`.
    - `code`: the client's own name for the error, such as `INVALID_TXN_STATE`.
    - `fatal`: whether the error was fatal for the producer.
    """

    call: str
    code: str
    fatal: bool = True

    def seen(self, events: Events) -> bool:
        """Return whether a client reported the error."""
        return events.first(ClientError, call=self.call, code=self.code, fatal=self.fatal) is not None

    def __str__(self) -> str:
        return f"{self.call}: {self.code}{' (fatal)' if self.fatal else ''}"
