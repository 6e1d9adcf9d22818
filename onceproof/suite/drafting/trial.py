"""Try a program without faults, and start it afresh until a trial has seen what it does."""

import shutil
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import NamedTuple

from onceproof.harness.base.errors import BadInput, DeadlineError, WorkloadError
from onceproof.harness.episodes import relative_times
from onceproof.harness.model.applications.effects import EpisodesSpec
from onceproof.suite.drafting import (
    built_in_database,
    http_apis,
    other_settings,
    trial_observation,
)
from onceproof.suite.drafting.batched_calls import CallsAreBatched
from onceproof.suite.drafting.built_in_database import NeedsOtherStart
from onceproof.suite.drafting.experiment.conduct import EffectsCameLate, StartAfresh
from onceproof.suite.drafting.experiment.search import Search
from onceproof.suite.drafting.observation import Observation
from onceproof.suite.drafting.offers import Offers, Server
from onceproof.suite.drafting.provisional import provisional_scenario
from onceproof.suite.drafting.recorder import session
from onceproof.suite.drafting.recorder.session import Recorder, Session
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.start import Start
from onceproof.suite.drafting.trial_run import PATIENT_S, TIMER_S, Trial
from onceproof.suite.execution.runner import Runner

_SETTLE_S = (EpisodesSpec().settle_s, 6.0, 16.0, PATIENT_S, TIMER_S)  # each in turn, while effects come late
_DUE_MARGIN_S = 2.0


class Recorded(NamedTuple):
    """The `start` that has worked, the `samples` of each input, and sentences about what was left out."""

    start: Start
    samples: Sequence[Samples]
    notes: Sequence[str]


def record(runner: Runner, start: Start, recorder: Recorder, log: Path) -> Recorded:
    """Return what a command sends to a program. Raises as `observe` does, and BadInput if it sends nothing."""
    while True:  # each turn uses up a login, or a change that is made only once
        with _trial(runner, start, records=True) as trial:
            try:
                with _explained(trial, log):
                    samples, notes = Session(recorder, trial).record(log.with_name(session.LOG))
                    return Recorded(trial.start, samples, notes)
            except StartAfresh as error:
                start = _next_start(trial, error)


def observe(runner: Runner, start: Start, samples: Sequence[Samples], log: Path) -> Observation:
    """Return what a program does with some inputs. If it fails, what it has printed is copied to `log`.

    Raises BadInput when the program does not start, reads no topic, or ends for good; and HarnessError.
    """
    search = Search()
    settle_s = _first_settle_s(samples)
    while True:  # each turn uses up a wait, a refusal, a login, a slot, or a change that is made only once
        with _trial(runner, start) as trial:
            try:
                with _explained(trial, log):
                    seen = trial_observation.of_trial(trial, trial.feed(samples, search, settle_s))
                    trial.watch.check_servers()
                    runner.progress.say(f"the program writes to {seen.written_in_words}")
                    return seen
            except StartAfresh as error:
                start = _next_start(trial, error)
                if isinstance(error, CallsAreBatched):
                    search = Search()
                if isinstance(error, EffectsCameLate):
                    too_short_s = max(settle_s, error.after_s)
                    settle_s = next((wait_s for wait_s in _SETTLE_S if wait_s > too_short_s), TIMER_S)
                    search.tried.clear()


def _first_settle_s(samples: Sequence[Samples]) -> float:
    """A time in a sample that lies seconds ahead may be when its effect is due."""
    records = (step.record for given in samples for step in given.steps(given.topic))
    due_s = [ahead_s + _DUE_MARGIN_S for ahead_s in relative_times.due_in_s(records) if 0 < ahead_s < PATIENT_S]
    return max([_SETTLE_S[0], *due_s])


def _next_start(trial: Trial, error: StartAfresh) -> Start:
    trial.run.progress.say(f"{error}, and the program is started again")
    return error.start if isinstance(error, NeedsOtherStart) else trial.start


@contextmanager
def _explained(trial: Trial, log: Path) -> Iterator[None]:
    """Turn a failure of the program into BadInput, unless a server that it lacks explains it."""
    try:
        yield
    except StartAfresh:
        trial.watch.check_servers()
        raise
    except (WorkloadError, DeadlineError) as error:
        trial.watch.check_servers()
        built_in_database.check_publications(trial.start, trial.watch.logs)
        if not trial.has_started:  # a service around it has failed, whose last words the error has
            raise BadInput(str(error)) from None
        program_log, lag_hint = trial.watch.find_suspect()
        printed = program_log.read_text(errors="replace")
        built_in_database.check_driver(trial.start, printed)
        other_settings.check_login(trial.start, f"{error}\n{printed}")
        if not trial.instances.tracker.usage.connected:
            other_settings.check_brokers(trial.start, trial.offers.busy)
        log.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(program_log, log)
        of_responses = "" if trial.has_taken_samples else http_apis.hint(trial.start, trial.called)
        hint = trial.watch.absent_server() or of_responses or lag_hint
        raise BadInput(f"{error}{hint}; its output is in {log}") from None


@contextmanager
def _trial(runner: Runner, start: Start, *, records: bool = False) -> Iterator[Trial]:
    trials: list[Trial] = []

    def offered_address(server: Server, called: int, port: int) -> str:
        return trials[0].servers.offered_address(server, called, port, programs=len(trials[0].programs))

    with ExitStack() as stack:
        offers = stack.enter_context(closing(Offers(start, offered_address)))
        provisional = provisional_scenario(start, offers.env, records=records)
        runner.check({"init": provisional})
        runner.progress.phase("up")
        run = stack.enter_context(closing(runner.new_run(provisional, 1, runner.clusters.borrow(provisional.cluster))))
        trials.append(Trial(run, start, offers))
        yield trials[0]
