"""An invariant is a query over the outputs as they were written, which must return no row."""

import shutil
from decimal import Decimal

import pytest

from onceproof.harness.codecs.encoders import json_text
from onceproof.harness.episodes import evidence
from onceproof.harness.episodes.copy_table import CopyTable
from onceproof.harness.record.written import Written
from onceproof.verifiers.checks import invariants
from tests.made_episodes import Program
from tests.mutants.catalogue import EPISODES, describe, recorded
from tests.unit.test_effects_check import tables_of

ACCOUNTS = Written(
    name="db.bank/accounts",
    is_table=True,
    items=[{"id": "a", "balance": Decimal("70.10")}, {"id": "b", "balance": Decimal("29.90")}],
)
OUTBOX = Written(name="outbox", is_table=True, items=[])
PAID = Written(name="paid", items=[{"key": "a", "value": {"cents": 5}}, {"key": "b", "value": {"cents": -1}}])
STALLED = {"source": "nemesis", "event": "stalled", "reason": "a lag remains"}


@pytest.fixture(params=["as they were read", "as 0.6.0 did"])
def judged(request, spark, tmp_path):
    def judge(queries, *events):
        run = recorded(EPISODES)
        describe(run, None, {"episodes": {"invariants": queries}})
        run.events += [{"at": run.events[-1]["at"], **event} for event in events]
        tables = tables_of(run, tmp_path / "run", spark)
        store = _store if request.param == "as they were read" else _store_as_lines
        store(tables.folder / evidence.OF_RUN)
        return invariants.CHECK.judge(tables)

    return judge


def _store(folder):
    shutil.rmtree(folder)
    program = Program()
    measurement = evidence.Measurement(
        renaming=program.renaming, began_s=0, moments=program.send_standard(), episodes=200
    )
    look = [*program.look(), ACCOUNTS, OUTBOX, PAID]
    evidence.write(folder, measurement, look, own_copies=program.copies, load=CopyTable([]), episodes=200)


def _store_as_lines(folder):
    (folder / evidence.OUTPUTS).mkdir()
    for view, output in (("db_bank_accounts", ACCOUNTS), ("outbox", OUTBOX), ("paid", PAID)):
        (folder / evidence.OUTPUTS / f"{view}.jsonl").write_text("".join(f"{json_text(it)}\n" for it in output.items))


def test_only_a_query_that_returns_rows_is_a_finding_and_one_that_fails_is_a_reason(judged):
    result = judged(
        {
            "conserved": "SELECT sum(balance) AS total FROM db_bank_accounts HAVING total != 100",
            "all-sent": "SELECT * FROM outbox",
            "positive": "SELECT key, value.cents FROM paid WHERE value.cents < 0",
            "misspelt": "SELECT * FROM acounts",
            "no-query": "DROP VIEW paid",
        }
    )
    [finding] = result.findings
    assert (finding.says, finding.count) == ("rows break the invariant positive", 1)
    assert finding.samples[0]["where"] == "key=b, cents=-1"
    assert [reason.says.split()[2] for reason in result.reasons] == ["misspelt", "no-query"]


def test_rows_of_a_run_that_has_not_come_to_rest_prove_nothing(judged):
    result = judged({"positive": "SELECT key FROM paid WHERE value.cents < 0"}, STALLED)
    assert not result.findings
    assert [reason.code for reason in result.reasons] == ["invariant-not-checked"]
