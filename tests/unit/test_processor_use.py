"""A program that shows no readiness is waited for while it computes."""

import subprocess
import sys
import time
from dataclasses import replace

import pytest

from onceproof.harness.base.deadlines import until
from onceproof.harness.context.processor_use import ProcessorUse
from onceproof.harness.model.pipelines.pipeline import Stage
from onceproof.run.ready import shows_no_readiness

BUSY_UNTIL_TOLD = """
import select, sys
while not select.select([sys.stdin], [], [], 0)[0]:
    pass
sys.stdin.readline()
sys.stdin.readline()
"""


@pytest.mark.long
def test_a_process_is_warming_up_until_it_rests():
    with subprocess.Popen([sys.executable, "-c", BUSY_UNTIL_TOLD], stdin=subprocess.PIPE, bufsize=0) as program:
        use = ProcessorUse(lambda: program.pid, every_s=0.5)
        time.sleep(1)
        assert use.is_warming_up()
        program.stdin.write(b"rest\n")
        until("the program to rest", lambda: not use.is_warming_up(), deadline_s=20)
        assert program.poll() is None


def test_only_a_program_without_another_sign_is_waited_for():
    relay = Stage(name="relay", group="", reads=(), transactional_id="")
    assert shows_no_readiness(relay, "group")
    assert not shows_no_readiness(relay, "log: started")
    assert not shows_no_readiness(replace(relay, serves=("api",)), "group")
    assert not shows_no_readiness(replace(relay, reads=("orders",)), "group")
