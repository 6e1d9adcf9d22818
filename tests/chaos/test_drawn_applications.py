"""Run drawn applications whose truth is known (`tests/drawn`).

ONCEPROOF_DRAWN_SEED=7 draws others, and ONCEPROOF_DRAWN=0:20 or =3,17 chooses them by number. Each outcome is added
to runs/drawn-7/outcomes.txt, and `python -m tests.drawn.again runs/drawn-7` judges the kept runs again.

An application draws its shape, its sink and where it keeps its position. Those with odd numbers have one mistake and
meet the fault that brings it out. The program logs each write before it sends it, with a receipt that the sink stores,
so its log shows what it really dropped or repeated, also after SIGKILL. No right application may be `invalid` or hung,
and none that did damage `valid`. At most one in ten may be `unknown`, and eight in ten of the wrong ones must get a
true cause (`CAUSES` in tests/drawn/drawing.py) and no false one.

Twenty also run from samples alone, with drawn names, as tests/drawn/from_samples.py describes. So do twenty
services that take HTTP requests (`-k apis`; tests/drawn/apis), whose outcomes are in runs/apis-7.

With ONCEPROOF_DRAWN_BUSY=2, two processes keep the cores busy during each test.
"""

import os

import pytest

from onceproof.suite.execution.sharing import default_jobs
from tests.drawn import from_samples, running
from tests.drawn.apis.owner import ApiOwner
from tests.drawn.busy import busy_cores
from tests.drawn.owner import Owner


@pytest.fixture(autouse=True)
def busy():
    with busy_cores():
        yield


@pytest.fixture
def say(capsys):
    def say(line):
        with capsys.disabled():
            print(line, flush=True)  # noqa: T201

    return say


@pytest.fixture
def run(request, chaos_clusters, say):
    def run(seed, numbers):
        options = request.config.option
        folder = request.config.rootpath / options.chaos_runs / f"drawn-{seed}"
        jobs = options.chaos_jobs or default_jobs()
        return running.run(seed, numbers, clusters=chaos_clusters, folder=folder, jobs=jobs, say=say)

    return run


@pytest.fixture
def run_from_samples(request, chaos_clusters, say):
    def run_from_samples(owners, name):
        seed = int(os.environ.get("ONCEPROOF_DRAWN_SEED", "0"))
        numbers = running.numbers_in(os.environ.get("ONCEPROOF_DRAWN", "0:20"))
        folder = request.config.rootpath / request.config.option.chaos_runs / f"{name}-{seed}"
        return from_samples.run(seed, numbers, clusters=chaos_clusters, folder=folder, say=say, owners=owners)

    return run_from_samples


@pytest.mark.long
@pytest.mark.timeout(7_200)
def test_no_right_application_is_invalid_and_none_that_did_damage_is_valid(run):
    numbers = running.numbers_in(os.environ.get("ONCEPROOF_DRAWN", "0:60"))
    outcomes, lacks = run(int(os.environ.get("ONCEPROOF_DRAWN_SEED", "0")), numbers)
    assert lacks == []
    assert len(outcomes) == len(numbers)


@pytest.mark.long
@pytest.mark.timeout(7_200)
def test_from_samples_alone_none_gets_a_false_verdict_and_few_need_a_query(run_from_samples):
    assert run_from_samples(Owner, "sampled") == []


@pytest.mark.long
@pytest.mark.timeout(14_400)
def test_apis_that_are_drafted_from_requests_get_no_false_verdict(run_from_samples):
    assert run_from_samples(ApiOwner, "apis") == []


@pytest.mark.long
def test_totals_that_survive_a_kill_are_valid_and_those_that_count_a_batch_twice_are_explained(run):
    (wrong, right), lacks = run(0, [9, 24])
    assert lacks == []
    assert (right.drawn.shape, right.drawn.mistake, right.results.verdict) == ("total", "", "valid")
    assert (wrong.drawn.shape, wrong.drawn.mistake, wrong.causes) == ("total", "state-ahead", {"inputs-reapplied"})
