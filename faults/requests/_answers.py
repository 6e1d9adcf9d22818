"""The keys of `answer-with`, which allow only what a real broker can answer (`harness/model/plans/answers.toml`)."""

from typing import Annotated, Literal, Self

from pydantic import model_validator

from onceproof.faults._recovery import RecoverySpec
from onceproof.harness.base.errors import suggestion
from onceproof.harness.context.fault import Key, Pipeline
from onceproof.harness.model.plans import answers
from onceproof.harness.model.plans.answers import STATES, Answer, State
from onceproof.harness.record.apis import Api

CLOSE = "close"


class AnswerWithSpec(RecoverySpec):
    """The keys of `answer-with`, in addition to those of `RecoverySpec`.

    - `api`: the API of the request that is answered.
    - `answer`: the name of the error to return, or `close` to close the connection. Some errors imply a state of the
      broker, such as a fenced producer. For these, the request is held until onceproof has really created that state,
      and the broker itself answers. You can also name the state: `fenced`, `timed-out`, `unknown-member` or
      `rebalancing`.
    - `effect`: what becomes of the request. With `refused` (default) it has no effect, and with `applied` the broker
      carries it out. With `late`, which needs the answer `close`, it reaches the broker during the application's next
      transaction. After a late EndTxn, the instance is killed during that transaction.
    - `partitions`: whether `all` partitions of a request get the error (default), or only `one` of them.
    - `requests`: how many requests get this answer. With 0, every request gets it for `lasts_s`.
    - `until_given_up`: with `requests = 0`, whether the fault lasts until the worker has begun another transaction or
      has ended, instead of for `lasts_s`. onceproof waits for that until 5 s after the worker's transaction time-out,
      and for 70 s at most.
    - `provoke`: how to make the worker send a request that it rarely sends. `restart` restarts it with SIGTERM, and
      `rebalance` removes another worker from the group. By default, nothing is provoked.
    """

    api: Api
    answer: Annotated[str, Key(max_length=100)]
    effect: Literal["refused", "applied", "late"] = "refused"
    partitions: Literal["all", "one"] = "all"
    requests: Annotated[int, Key(ge=0, le=1000)] = 1
    until_given_up: bool = False
    provoke: Literal["", "restart", "rebalance"] = ""

    @property
    def entries(self) -> list[Answer]:
        """The entries of the table that it means; none for `close`."""
        return [each for each in answers.of(self.api) if self.answer in (each.error, each.state)]

    @property
    def state(self) -> State | None:
        """The state that is created; None if the answer is injected."""
        return next((each.state for each in self.entries), None)

    @property
    def says(self) -> str:
        """The fault in words."""
        how = [
            *([] if self.state else [self.effect]),
            *(["for one partition"] if self.partitions == "one" else []),
            *(["until given up"] if self.until_given_up else [f"{self.requests} times"] if self.requests > 1 else []),
        ]
        return ", ".join([f"{self.api} answered with {self.answer}", *how])

    @model_validator(mode="after")
    def _possible(self) -> Self:
        if problem := self._impossible():
            raise ValueError(problem)
        return self

    def _impossible(self) -> str:
        table, entries = answers.of(self.api), self.entries
        if not table and (self.api, self.answer) != ("ShareAcknowledge", CLOSE):
            return f"api: {self.api}; allowed: {', '.join(dict.fromkeys(each.api for each in answers.table()))}"
        if not entries and self.answer != CLOSE:
            states = [state for state in STATES if any(each.state == state for each in table)]
            allowed = [CLOSE, *states, *dict.fromkeys(each.error for each in table)]
            says = f"no broker answers {self.api} with {self.answer}{suggestion(self.answer, allowed)}"
            return f"answer: {says}; allowed: {', '.join(allowed)}"
        effects = ["refused", "applied", "late"] if self.answer == CLOSE else entries[0].effects or ["refused"]
        if self.effect not in effects:
            return f"effect: {self.effect}; allowed with {self.answer} to {self.api}: {', '.join(effects)}"
        if self.partitions == "one" and (self.answer == CLOSE or self.state or entries[0].scope != "partition"):
            return f"partitions: one; allowed with {self.answer} to {self.api}: all"
        if self.requests != 1 and (self.state or self.effect == "late"):
            return f"requests: {self.requests}; allowed with a state or a late request: 1"
        return "until_given_up: allowed only with requests = 0" if self.until_given_up and self.requests else ""

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have; empty if there is none."""
        if self.effect == "late" and not (app and pipeline.claim.transactional):
            return "effect: late: allowed only with an [app] that has transactions; otherwise see hold-request"
        return ""
