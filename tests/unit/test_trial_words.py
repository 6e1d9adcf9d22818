"""The account of a trial follows from its recorded operations."""

import pytest

from onceproof.harness.episodes import trial_words
from onceproof.harness.record.events import Moment
from tests.unit.made_trials import trial_ended

COMMIT = "COMMIT of orders"
PAY = "api: POST /pay"
USUAL = [COMMIT, PAY, "OffsetCommit of orders"]


@pytest.mark.parametrize(
    ("fault", "action", "says"),
    [
        ("kill before", "withhold", f"killed after `{COMMIT}`, before `{PAY}`"),
        ("kill after", "keep-response", f"killed after `{PAY}`, before its response came"),
        ("lose the response to", "drop-response", f"`{PAY}` reached its server, and the response was lost"),
        ("lose the request", "close", f"`{PAY}` was lost on its way after `{COMMIT}`"),
        ("refuse", "answer", f"`{PAY}` got an error after `{COMMIT}`"),
        ("keep refusing", "answer", f"`{PAY}` failed once after `{COMMIT}`"),
        ("overlap before", "hold", f"overtaken by another episode after `SELECT FROM stock`, while `{PAY}` waited"),
        ("SIGTERM while refusing", "answer", f"it got SIGTERM while `{PAY}` kept failing after `{COMMIT}`"),
        ("take over before", "hold", f"a second instance took over after `{COMMIT}`, while `{PAY}` waited"),
    ],
)
def test_a_headline_has_the_sample_the_fault_and_the_writes_around_it(fault, action, says):
    event = trial_ended(f"1: {fault} {PAY}", f"{COMMIT}*", "SELECT FROM stock", f"{PAY}* -> {action}")
    assert trial_words.headline(event) == f"`OrderPlaced`: {says}"


def test_an_overlap_names_the_write_that_rests_on_a_stale_read():
    of_first = ["SELECT FROM stock", "INSERT INTO inbox~ -> hold"]
    later = ["SELECT FROM stock", "UPDATE stock~", "COMMIT of stock*"] * 2
    event = trial_ended("1: overlap before INSERT INTO inbox", *of_first, *later)
    assert trial_words.account(event).endswith("So `UPDATE stock` followed a `SELECT FROM stock` that was out of date.")


def test_a_sample_without_a_name_in_a_batch():
    event = trial_ended(f"3 in a batch: kill before {PAY}", f"{PAY}* -> withhold", sample="sample 3")
    assert trial_words.headline(event) == f"sample 3 in a batch: killed before `{PAY}`"


@pytest.mark.parametrize(
    ("operations", "says"),
    [
        ([], "no fault struck"),
        ([f"{PAY}* -> answer"], f"`{PAY}` got an error"),
        ([f"{PAY}* -> answer", f"{COMMIT}* -> withhold"], f"`{PAY}` got an error, and then killed before `{COMMIT}`"),
    ],
)
def test_only_the_faults_that_struck_are_told(operations, says):
    event = trial_ended(f"1: refuse {PAY}; kill before {COMMIT}", *operations)
    assert trial_words.headline(event) == f"`OrderPlaced`: {says}"


def test_a_write_that_slips_in_before_the_kill_is_told_as_earlier():
    kill = Moment(at=2.5, says="worker-0 is killed", is_kill=True)
    event = trial_ended(f"1: kill before {PAY}", f"{PAY}* -> withhold", f"{COMMIT}*", moments=[kill])
    assert trial_words.account(event) == (
        f"`OrderPlaced`: killed after `{COMMIT}`, before `{PAY}`. No further write of it reached a server."
    )


@pytest.mark.parametrize(
    ("fault", "operations", "sequel"),
    [
        (
            "kill before",
            [f"{PAY}* -> withhold", "OffsetCommit of orders*"],
            f"Then it sent `OffsetCommit of orders`. `{PAY}` never reached its server.",
        ),
        (
            "kill before",
            ["OffsetCommit of orders*", "response 201", f"{PAY}* -> withhold"],
            "It had sent `OffsetCommit of orders` by then. It had responded to its caller by then. "
            f"`{PAY}` never reached its server.",
        ),
        (
            "kill before",
            [f"{PAY}* -> withhold", "CREATE*", "COMMIT*", "OffsetCommit of orders*"],
            f"Then it sent `OffsetCommit of orders`. `{PAY}` never reached its server.",
        ),
        (
            "lose the response to",
            [f"{PAY}* -> drop-response", f"{PAY}*", "OffsetCommit of orders*"],
            f"Then it sent `{PAY}`, `OffsetCommit of orders`. `{PAY}` arrived more often than without a fault.",
        ),
        (
            "refuse",
            [f"{PAY}* -> answer", f"{PAY}*", "OffsetCommit of orders*"],
            f"Then it sent `{PAY}`, `OffsetCommit of orders`.",
        ),
    ],
)
def test_an_account_tells_what_followed(fault, operations, sequel):
    event = trial_ended(f"1: {fault} {PAY}", f"{COMMIT}*", *operations, usual=USUAL)
    assert trial_words.account(event) == f"{trial_words.headline(event)}. {sequel}"


@pytest.mark.parametrize(
    ("action", "lacking"),
    [("withhold", [PAY]), ("close", [PAY]), ("answer", [PAY]), ("hold", []), ("drop-response", [])],
)
def test_a_write_is_lacking_only_if_it_was_never_delivered(action, lacking):
    event = trial_ended(f"1: refuse {PAY}", f"{PAY}* -> {action}", usual=[PAY])
    assert trial_words.lacking_writes(event) == lacking


@pytest.mark.parametrize(("episodes", "repeated"), [([1], [PAY]), ([1, 2], [])])
def test_each_episode_may_have_its_writes_and_any_number_of_offset_commits(episodes, repeated):
    operations = [f"{PAY}*"] * 2 + ["OffsetCommit of orders*"] * 3
    event = trial_ended(f"1: refuse {PAY}", *operations, usual=USUAL, episodes=episodes)
    assert trial_words.repeated_writes(event) == repeated


def test_one_of_two_equal_writes_is_missed():
    event = trial_ended(f"1: kill before {PAY}", f"{PAY}* -> withhold", f"{PAY}*", usual=[PAY, PAY])
    assert trial_words.rarer_writes(event) == [PAY]
    assert trial_words.account(event).endswith(f"`{PAY}` arrived less often than without a fault.")


def test_a_headline_names_the_write_that_came_twice_and_not_that_of_a_relay():
    commit, relay = "OffsetCommit of orders", "COMMIT of outbox"
    operations = (f"{PAY}*", f"{relay}*", f"{commit}* -> withhold", f"{PAY}*", f"{commit}*")
    event = trial_ended(f"1: kill before {commit}", *operations, usual=[PAY, relay, commit])
    assert trial_words.headline(event) == f"`OrderPlaced`: killed after `{PAY}`, before `{commit}`"
