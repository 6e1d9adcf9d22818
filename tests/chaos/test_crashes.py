"""An application that crashes or hangs is still judged, and the verdict says what it did last."""

import re
import sys
from pathlib import Path

import pytest

from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.scenarios import scenario

pytestmark = pytest.mark.chaos


def unruly(how, *faults):
    names = ["{bootstrap}", "{topic:input}", "{topic:output}", "{transactional_id}", "{state}"]
    raw = {
        "name": f"unruly-{how}",
        "about": "a copy that stops working",
        "app": {"command": [sys.executable, str(Path(__file__).with_name("unruly_copy.py")), how, *names]},
        "workload": {"workers": 1, "records": 2_000, "records_per_s": 500, "partitions": 2},
        "outputs": {"output": {"input": "json: $.number"}},
        "faults": list(faults),
    }
    return scenario.parse(raw, where="test")


@pytest.mark.long
def test_what_was_lost_before_a_crash_loop_is_found(chaos):
    run = chaos.start(unruly("poison"))
    results = run.all()
    assert (results.headline, results.lints) == ("invalid: lost", [])
    assert {each.kind for each in results.reasons} == {"workload-error", "stalled"}
    [crash] = [each.says for each in results.reasons if each.kind == "workload-error"]
    assert "LookupError: input 1000 has no price" in crash
    assert [each.group for each in pipeline_file.read(run.folder).stages] == ["a-group-of-its-own"]


@pytest.mark.long
def test_instances_that_end_without_input_get_their_load(chaos):
    command = ["java", "-XX:TieredStopAtLevel=1", "-cp", "{classpath}"]
    command += ["org.apache.kafka.tools.TransactionalMessageCopier", "--broker-list", "{bootstrap}"]
    command += ["--input-topic", "{topic:input}", "--input-partition", "-1", "--output-topic", "{topic:output}"]
    command += ["--consumer-group", "{group}", "--transactional-id", "{transactional_id}"]
    command += ["--group-mode", "--use-group-metadata"]
    raw = {
        "name": "ends-without-input",
        "about": "Kafka's own copier, which ends when it has reached the end of its input",
        "app": {"command": command, "java": {"jars": ["org.apache.kafka:kafka-tools:4.3.1"]}},
        "workload": {"name": "copy", "workers": 2, "records": 5_000, "records_per_s": 300},
    }
    assert chaos.run(scenario.parse(raw, where="test")).verdict == "valid"


@pytest.mark.long
def test_an_application_that_hangs_after_a_kill_is_hung(chaos):
    results = chaos.run(unruly("hangs", {"name": "kill-worker", "target": "worker-0", "at_s": 1.0, "lasts_s": 1.0}))
    assert results.headline == "unknown: stalled"
    [hung] = [each.says for each in results.reasons if "hung" in each.says]
    assert re.search(r"worker-0: (it has sent no \w+ (yet|for \d+ s); )?its last request, InitProducerId", hung)
    assert "was answered without an error, and its log has: waiting for a lock" in hung
