"""The fault `rebalances` with an application that takes longer to stop than the fault waits between two members."""

import threading
from contextlib import closing
from types import SimpleNamespace as Stand

from onceproof.faults.workers.rebalances import FAULT
from onceproof.harness.context.context import FaultContext
from onceproof.harness.model.plans.plan import PlannedFault
from onceproof.harness.record.events import Assigned, Started, WorkerSentAway
from onceproof.harness.record.history import History


def test_no_instance_is_sent_away_twice(tmp_path):
    started, timers = [], []

    def start():
        started.append(len(started) + 1)
        history.append("worker-0", Started(pid=1, incarnation=started[-1]))
        history.append("worker-0", Assigned(incarnation=started[-1], partitions=[0]))

    def leave(_):
        timers.append(threading.Timer(0.7, start))
        timers[-1].start()

    with closing(History(tmp_path / "history.jsonl")) as history:
        plan = Stand(scenario=Stand(app=True, workload=Stand(workers=1, static_member=False)))
        workers = Stand(incarnations=Stand(number=lambda _: started[-1], leave=leave), session_timeout_s=0)
        names = Stand(pipeline=Stand(stage_of=lambda _: Stand(reads=["input"])))
        context = FaultContext(plan=plan, cluster=None, workers=workers, names=names, history=history)
        start()
        FAULT.inject(
            context, PlannedFault(id="0", spec=FAULT.params(name="rebalances", at_s=0, every_s=0.5, lasts_s=1))
        )
        timers[-1].join()
        assert [each.incarnation for each in history.events().of(WorkerSentAway)] == [1, 2, 3]
