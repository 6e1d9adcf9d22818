"""Run the user's command against the programs of a trial, and return what it has sent as samples."""

import shutil
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.errors import BadInput, DeadlineError
from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.text import counted
from onceproof.harness.cluster.admin_api.short_reads import Record
from onceproof.harness.cluster.network import topology
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.context.logged_errors import last_error
from onceproof.harness.context.process import Child
from onceproof.harness.record import apis
from onceproof.suite.drafting import feeding
from onceproof.suite.drafting.recorder import calls, repetition
from onceproof.suite.drafting.recorder.calls import Call
from onceproof.suite.drafting.recorder.conversion import Conversion
from onceproof.suite.drafting.recorder.records import Batches
from onceproof.suite.drafting.recorder.sent import LeftOut, Sent
from onceproof.suite.drafting.recorder.taps import Route, Taps
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.sampling.limits import SAMPLES_MAX
from onceproof.suite.drafting.trial_run import Trial
from onceproof.workloads.processes import SUPERVISOR

LOG = "record.log"
_DEADLINE_S = 600
_STOP_S = 10
_WITHOUT_GUARD: Mapping[str, Any] = {"servers": [], "dependencies": [], "refuses": False}


@dataclass(frozen=True, kw_only=True)
class Recorder:
    """The user's `command`, with placeholders. `folder` and `schemas` are as a `Conversion` has them."""

    command: Sequence[str]
    folder: Path
    schemas: Mapping[str, tuple[Path, Codec]] = field(default_factory=dict)


class Session:
    """One run of the command. Its connections to Kafka are those of the worker after the trial's programs."""

    def __init__(self, recorder: Recorder, trial: Trial) -> None:
        self._recorder = recorder
        self._trial = trial
        self._worker = len(trial.programs)
        self._left_out = LeftOut()
        self._taps = Taps(trial, self._left_out)
        self._batches = Batches()
        self._status = 0
        self._unreached: list[str] = []

    def record(self, log: Path) -> tuple[list[Samples], list[str]]:
        """Return the samples, and sentences about them. The command's output is copied to `log` if it fails.

        Raises BadInput if there are none, and whatever the start of a trial does.
        """
        trial = self._trial
        trial.start_without_samples()
        trial.watch.await_requests()
        self._batches.begin(trial.run.cluster, self._inputs())
        trial.watch.on_request = self._on_request
        trial.run.progress.say("running your command, to record what it sends")
        with closing(self._taps):
            child = self._run()
        sent = self._chosen()
        failure = self._failure(child)
        if failure or not sent:
            log.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(child.log, log)
        if not sent:
            raise BadInput(f"--record: {self._why_nothing(failure)}; its output is in {log}")
        notes = [f"Your command {failure}. Its output is in {log}."] if failure else []
        inputs = self._samples(sent)
        needed = repetition.count_needed(feeding.steps({samples.topic: samples for samples in inputs}))
        self._left_out.add("sample|samples at the end with nothing new", len(sent) - needed)
        return list(repetition.first(inputs, needed)), [*notes, *self._left_out.sentences()]

    def _on_request(self, worker: int, api: int, body: Mapping[str, Any], at: float) -> None:
        if api == apis.PRODUCE:
            self._batches.on_produce(body, at, is_of_command=worker == self._worker)

    def _run(self) -> Child:
        """A command that goes on, as a load script does, is ended when it has sent enough."""
        lane = topology.lane_of_worker(self._worker)
        routes = self._taps.open(self._trial.run.cluster.bootstrap(lane))
        statuses: list[int] = []
        child = Child(
            SUPERVISOR,
            _with_routes(self._trial.instances.job(self._recorder.command, lane), routes),
            folder=self._trial.watch.logs,
            name="recorded",
            environment={},
            on_event=self._on_event,
            on_exit=lambda _, status: statuses.append(status),
        )

        def remaining() -> str:
            return "" if statuses or self._count() > SAMPLES_MAX else f"its log has: {last_error(child.log)}"

        try:
            until_none("your command", remaining, deadline_s=_DEADLINE_S, abort=self._trial.watch.pump)
        except DeadlineError:
            self._trial.run.progress.say(f"your command is ended after {_DEADLINE_S} s")
        finally:
            self._status = next(iter(statuses), 0)  # that of a kill says nothing
            child.send("stop")
            if not child.wait(_STOP_S):
                child.kill()
        self._trial.watch.await_requests()
        return child

    def _on_event(self, event: Mapping[str, Any]) -> None:
        if event["event"] == "connecting" and event["outcome"] != "allowed":
            self._unreached.append(event["address"])

    def _inputs(self) -> set[str]:
        return {topic for program in self._trial.programs for topic in program.traffic.fetched}

    def _count(self) -> int:
        inputs = self._inputs()
        records = sum(count for topic, count in self._batches.count_of_command().items() if topic in inputs)
        writes = sum(call.content.has_succeeded and not call.content.only_reads for call in self._taps.calls)
        return records + writes + len(self._taps.transactions)

    def _chosen(self) -> list[Sent[Any]]:
        """SQL after the last record or request only cleans up."""
        inputs = self._inputs()
        for topic, count in self._batches.count_of_command().items():
            if topic not in inputs:
                self._left_out.add(f"record|records for {topic}, which your program does not read", count)
        records = self._batches.read(self._trial.run.cluster, inputs)
        others: list[Sent[Any]] = [*records, *calls.chosen(self._taps.calls, self._left_out)]
        writes = [sent.at for sent in others if not (isinstance(sent.content, Call) and sent.content.only_reads)]
        transactions = [sent for sent in self._taps.transactions if not writes or sent.at < max(writes)]
        self._left_out.add(
            "transaction|transactions of your command after its last request or record",
            len(self._taps.transactions) - len(transactions),
        )
        if not (writes or transactions):
            return []
        ordered = sorted([*others, *transactions], key=lambda sent: sent.at)
        self._left_out.add(f"sample|samples after the first {SAMPLES_MAX}", len(ordered[SAMPLES_MAX:]))
        return ordered[:SAMPLES_MAX]

    def _failure(self, child: Child) -> str:
        if not self._status:
            return ""
        says = self._trial.run.plan.scenario.redaction.text(last_error(child.log))
        return f'ended with status {self._status}, and printed "{says}"'

    def _why_nothing(self, failure: str) -> str:
        reasons = [f"it {failure}"] if failure else []
        reasons += [f"it could not reach {address}" for address in self._unreached[:1]]
        reasons += [f"it had {counted(count, noun)}" for noun, count in self._left_out.counts.items() if count]
        ports = [port for worker in range(self._worker) for port in self._trial.instances.web.ports(worker)]
        takes = [*(f"the topic {topic}" for topic in sorted(self._inputs())), *(f"the port {port}" for port in ports)]
        return (
            f"your command sent nothing to your program{''.join(f'; {reason}' for reason in reasons)}; allowed: a "
            f"command that starts no server itself, and writes to {' or '.join([*takes, 'its database'])}"
        )

    def _samples(self, sent: Sequence[Sent[Any]]) -> list[Samples]:
        conversion = Conversion(
            folder=self._recorder.folder,
            end_s=time.time() - time.monotonic() + sent[-1].at,
            schema_registry=self._trial.instances.processes.schema_registry,
            known_secrets=self._trial.start.named_secrets,
            tables=self._trial.tables() if self._taps.transactions else (),
            schemas=self._recorder.schemas,
        )
        converters: Mapping[type, Callable[[str, Any], Samples]] = {
            Record: conversion.of_records,
            Call: conversion.of_calls,
            str: conversion.of_transactions,
        }
        found = []
        inputs = ((type(sample.content), sample.target) for sample in sent)
        for (kind, target), places in grouped((name, place) for place, name in enumerate(inputs)).items():
            samples = converters[kind](target, [sent[place] for place in places])
            found.append(replace(samples, places=places))
        return found


def _with_routes(job: Mapping[str, Any], routes: Sequence[Route]) -> dict[str, Any]:
    guard = job["guard"] or _WITHOUT_GUARD
    return {**job, "guard": {**guard, "dependencies": [*routes, *guard["dependencies"]]}}
