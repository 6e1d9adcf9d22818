"""A reconciliation on a Spark cluster has the results of the driver alone, although executors are killed in between."""

import json
import subprocess
import sys

import pytest

from tests.chaos import past as fixtures
from tests.chaos.past import ID, Found, copies, payments

pytestmark = pytest.mark.long
cluster, past = fixtures.cluster, fixtures.past
# Before the first call of each of these functions, every executor is killed, with all that it has kept.
_PROGRAM = """
import pkgutil, sys, psutil
from onceproof.cli import main

def is_executor(process):
    try:
        return "CoarseGrained" in str(process.cmdline())
    except psutil.NoSuchProcess:  # it has ended since it was listed
        return False

def killing(name):
    owner, _, member = name.rpartition(".")
    owner = pkgutil.resolve_name(f"onceproof.verifiers.reconcile.{owner}")
    original = getattr(owner, member)
    def call(*arguments, **named):
        setattr(owner, member, original)
        mine = [child for child in psutil.Process().children(recursive=True) if is_executor(child)]
        for each in mine:
            each.kill()
        print("killed", len(mine), file=sys.stderr)
        return original(*arguments, **named)
    setattr(owner, member, call)

for name in sys.argv[1].split():
    killing(name)
sys.exit(main.main(sys.argv[2:]))
"""


def with_kills(past, before, *arguments):
    more = "--spark-master", "local-cluster[1,2,1024]", "--json", str(past.folder / "there.json")
    command = [sys.executable, "-c", _PROGRAM, " ".join(before), *past.arguments(*arguments), *more]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    assert (done.returncode, done.stderr.count("killed 1\n")) == (1, len(before)), done.stderr[-3000:]
    return Found(json.loads((past.folder / "there.json").read_text()))


def outcome(found):
    return found.findings, found.reasons, found.inputs, found.outputs, found.incidents, found.lost


def test_a_whole_pass_with_a_model(past):
    inputs = payments(6_000)
    outputs = copies([*inputs[:400], *inputs[401:], inputs[5]])
    outputs[9].value = {"id": "p9", "iban": "SECRET and wrong"}
    past.processed(inputs, outputs)
    sql = "SELECT number, get_json_object(value, '$.iban') AS iban FROM inputs"
    model = past.described(f'[inputs.IN]\n[outputs.OUT]\ninput = "json: $.id"\n[model]\nsql = "{sql}"')
    there = with_kills(past, ["models.corrupted", "rows.labelled", "incidents.of"], model, "--no-payloads")
    assert not [each for each in there.folder.rglob("*") if each.is_file() and b"SECRET" in each.read_bytes()]
    assert list(there.findings) == ["corrupted", "duplicate", "lost"]
    assert outcome(there) == outcome(past.reconcile(model, "--no-payloads"))


def test_an_increment(past):
    inputs = payments(600)
    states = [("--state", str(past.folder / each)) for each in ("there", "here")]
    past.processed(inputs[:300], copies(inputs[:300]))
    assert [past.reconcile(*ID, *each).verdict for each in states] == ["valid"] * 2
    past.processed(inputs[300:], copies([*inputs[300:], inputs[7]], without=[100]))
    there = with_kills(past, ["increments.state.State.advanced", "increments.parts.Parts.write"], *ID, *states[0])
    assert there.lost == [inputs[400].place] and outcome(there) == outcome(past.reconcile(*ID, *states[1]))
    past.write(past.outputs, copies(inputs[500:501]))
    assert past.reconcile(*ID, *states[0]).outputs == {"duplicate": 1}
