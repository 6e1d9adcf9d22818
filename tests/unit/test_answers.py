"""The table of answers, and that `answer-with` and `interrupt` allow nothing else."""

import itertools

import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.plans import answers
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.refusals import NOT_APPENDED, error_name

APP = {
    "name": "copy",
    "about": "A copy.",
    "app": {"command": ["true"]},
    "outputs": {"copies": {"input": "json: $.number"}},
}


def parsed(name="answer-with", base=APP, **keys):
    return scenario.parse({**base, "faults": [{"name": name, "at_s": 1, **keys}]}, where="f.toml").faults[0]


def test_each_code_has_its_name():
    ours = {each.code: each.error for each in answers.table()}
    assert len(set(ours.values())) == len(ours)
    assert {code: error_name(code) for code in ours} == ours


def test_an_error_is_either_injected_or_made_by_a_state():
    for each in answers.table():
        assert bool(each.effects) != bool(each.state), each
        assert all(bool(other.state) == bool(each.state) for other in answers.of(each.api) if other.code == each.code)


def test_entries_of_one_error_have_no_version_in_common_and_agree():
    for one, other in itertools.combinations(answers.table(), 2):
        if (one.api, one.error, one.state) == (other.api, other.error, other.state):
            assert set(one.all_versions).isdisjoint(other.all_versions)
            assert (one.effects, one.scope, one.only) == (other.effects, other.scope, other.only)


def test_no_offsets_are_applied_with_an_error_that_the_verifier_takes_for_a_refusal():
    applied = {each.code for each in answers.of("TxnOffsetCommit") if "applied" in each.effects}
    assert applied
    assert applied.isdisjoint(NOT_APPENDED)


def test_a_version_gets_only_its_own_errors():
    def errors(version):
        return {each.error for each in answers.of("Produce", version=version)}

    assert errors(13) - errors(11) == {"UNKNOWN_TOPIC_ID", "CONCURRENT_TRANSACTIONS"}
    assert errors(11) - errors(13) == {"UNKNOWN_TOPIC_OR_PARTITION"}


@pytest.mark.parametrize(
    ("api", "answer", "state"),
    [
        ("EndTxn", "PRODUCER_FENCED", "fenced"),
        ("EndTxn", "timed-out", "timed-out"),
        ("TxnOffsetCommit", "UNKNOWN_MEMBER_ID", "unknown-member"),
        ("EndTxn", "NOT_COORDINATOR", None),
        ("EndTxn", "close", None),
    ],
)
def test_an_error_that_implies_a_state_is_not_injected(api, answer, state):
    assert parsed(api=api, answer=answer).state == state


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"api": "EndTxn", "answer": "MESSAGE_TOO_LARGE"}, "no broker answers EndTxn with MESSAGE_TOO_LARGE"),
        ({"api": "Fetch", "answer": "OFFSET_OUT_OF_RANGE"}, "allowed: close, NOT_LEADER_OR_FOLLOWER"),
        ({"api": "WriteTxnMarkers", "answer": "close"}, "api: WriteTxnMarkers; allowed: InitProducerId"),
        ({"api": "Produce", "answer": "MESSAGE_TOO_LARGE", "effect": "applied"}, "to Produce: refused"),
        ({"api": "Produce", "answer": "NOT_ENOUGH_REPLICAS_AFTER_APPEND"}, "to Produce: applied"),
        ({"api": "Produce", "answer": "TOPIC_AUTHORIZATION_FAILED", "partitions": "one"}, "partitions: one"),
        ({"api": "EndTxn", "answer": "NOT_COORDINATOR", "effect": "late"}, "effect: late"),
        ({"api": "EndTxn", "answer": "fenced", "requests": 2}, "requests: 2"),
        ({"api": "EndTxn", "answer": "close", "until_given_up": True}, "allowed only with requests = 0"),
        ({"api": "EndTxn", "answer": "close", "target": "worker-2"}, "worker-0 to worker-1"),
    ],
)
def test_what_no_broker_answers_is_refused(keys, says):
    with pytest.raises(BadInput, match=r"f\.toml: faults\[0\]") as refused:
        parsed(**keys)
    assert says in str(refused.value)


def test_phases_need_an_application_with_transactions():
    own = {"name": "copy", "about": "A copy.", "workload": {"name": "copy"}}
    plain = APP | {"app": {"command": ["true"], "transactional": False}}
    with pytest.raises(BadInput, match=r"only with \[app\]"):
        parsed("interrupt", own, action="SIGKILL", phase="begun")
    with pytest.raises(BadInput, match="effect: late"):
        parsed(base=own, api="EndTxn", answer="close", effect="late")
    with pytest.raises(BadInput, match="allowed: fetched"):
        parsed("interrupt", plain, action="SIGKILL", phase="begun")
    assert parsed("interrupt", plain, action="pause", phase="fetched").says == "pause at fetched"
