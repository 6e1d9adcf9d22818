"""When a trial shows that an unusual end is work left undone."""

import pytest

from onceproof.harness.episodes import unfinished
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.model.plans import trials
from onceproof.harness.record.history import Events
from tests.unit.made_trials import trial_ended
from tests.unit.two_orders import episode, lost

FINISHES = Promises(always_finishes=True)
DOUBT = frozenset(["ends-otherwise"])
USUAL = ["COMMIT of orders", "OffsetCommit of orders"]
KILL = "1: kill before COMMIT of orders"
LOST_RESPONSE = "1: lose the response to api: POST /pay"
LOST_REQUEST = "1: lose the request api: POST /pay"


def doubts_after(events, damages, promises=FINISHES):
    outcome = Outcome(damages=damages, shared=[], allowed={})
    return [difference.doubts for _, difference in unfinished.decided(outcome, Events(events), promises).damages]


def killed(name=KILL, **keys):
    return trial_ended(name, **{"usual": USUAL, "is_as_killed": True} | keys)


def test_an_episode_that_stays_as_it_was_killed_loses_only_that_doubt():
    damages = [
        (episode(1), lost("orders", doubts=DOUBT)),
        (episode(1), lost("bills", doubts=DOUBT | {"may-come"})),
        (episode(2), lost("orders", doubts=DOUBT)),
    ]
    assert doubts_after([killed()], damages) == [set(), {"may-come"}, DOUBT]


@pytest.mark.parametrize(
    ("event", "promises"),
    [
        pytest.param(killed(), Promises(), id="it need not finish"),
        pytest.param(killed(is_as_killed=False), FINISHES, id="it has gone on"),
        pytest.param(killed(missed="it was not sent"), FINISHES, id="the kill has missed"),
        pytest.param(killed("1: kill after COMMIT of orders"), FINISHES, id="after its last write"),
        pytest.param(killed("1: kill before OffsetCommit of orders"), FINISHES, id="only the offset was left"),
        pytest.param(killed("1: kill before api: POST /refund"), FINISHES, id="at an unusual write"),
    ],
)
def test_a_kill_that_decides_nothing(event, promises):
    assert doubts_after([event], [(episode(1), lost(doubts=DOUBT))], promises) == [DOUBT]


@pytest.mark.parametrize(
    ("without_response", "without_request", "guarantee", "is_decided"),
    [
        pytest.param(["orders"], ["orders", "bills"], "exactly-once", True, id="alike but for the write"),
        pytest.param(["orders"], ["orders", "bills"], "at-most-once", False, id="the write may be lost"),
        pytest.param(["orders"], ["orders"], "exactly-once", False, id="quite alike"),
        pytest.param(["orders"], ["placed", "bills"], "exactly-once", False, id="it tells them apart"),
        pytest.param(["orders"], [], "exactly-once", False, id="it retries a lost request"),
    ],
)
def test_the_ends_after_a_lost_response_and_a_lost_request(without_response, without_request, guarantee, is_decided):
    events = [trial_ended(LOST_RESPONSE, episodes=[1]), trial_ended(LOST_REQUEST, episodes=[2])]
    damages = [(episode(1), lost(output, doubts=DOUBT)) for output in without_response]
    damages += [(episode(2), lost(output, doubts=DOUBT)) for output in without_request]
    promises = Promises(always_finishes=True, guarantees={"bills": guarantee})
    [of_lost_response, *of_lost_request] = doubts_after(events, damages, promises)
    assert of_lost_response == (set() if is_decided else DOUBT)
    assert of_lost_request == [DOUBT] * len(without_request)


def test_the_twin_of_a_lost_response_loses_the_same_request():
    assert unfinished.twin_of(trials.parse(f"{LOST_RESPONSE} #2")).name == f"{LOST_REQUEST} #2"


@pytest.mark.parametrize(
    "name", [KILL, LOST_REQUEST, f"{LOST_RESPONSE}; kill before A", "1 in a batch: lose the response to A"]
)
def test_other_trials_have_no_twin(name):
    assert unfinished.twin_of(trials.parse(name)) is None
