"""The analysis of a folder of runs: its conclusion comes first, and it says only what the runs show."""

import json
import re
import shutil
from dataclasses import asdict, replace
from xml.etree import ElementTree as ET

import pytest

from onceproof.cli.main import main
from onceproof.harness.model.scenarios.scenario import FindingClass
from onceproof.suite.analysis import words
from onceproof.suite.campaigns.matrix.cell import Cell, write_json
from onceproof.suite.execution.finished_run import Line
from tests.unit.analysed import analysis, in_order, rewrite, rewrite_scenario, run_of, section, steps, unpacked

PROVED, REFUTED, OLD_PROVED, OLD_JAVA_PROVED = 159035, 159036, 159043, 159044  # late-end-txn
MARKER_PROVED, MARKER_REFUTED, KILLED = 159037, 159038, 159039
VACUOUS = {
    "verdict": "unknown",
    "result": "",
    "as_expected": False,
    "reasons": [{"kind": "vacuous", "says": "no request was held"}],
}


@pytest.fixture
def matrix(tmp_path):
    return unpacked("unit/analysis_matrix", tmp_path) / "matrix"


def only(matrix, *seeds):
    kept = [run_of(matrix, each) for each in seeds]
    for each in set(matrix.iterdir()) - set(kept):
        shutil.rmtree(each)
    return kept


def test_the_conclusion_says_what_broke_where_and_what_to_do(matrix):
    text = analysis(matrix)
    assert text.startswith("# Aborted reads and torn transactions on Kafka 3.9.2 and 4.4.0\n")
    assert re.findall("^## (.*)", text, re.MULTILINE) == ["Conclusion", "Findings", "All results", "Method", "Limits"]
    in_order(
        section(text, "## Conclusion"),
        "read_committed isolation and the atomicity of transactions broke in 4 of 7 runs",
        "Nothing here is new: each finding is a known bug or limit.",
        "**1. Aborted reads after a late EndTxn (KAFKA-17754).**",
        "*Broke:* read_committed isolation, in 3 runs, on Kafka 3.9.2 with Java client 4.3.1 and librdkafka 2.16.0 "
        "(transaction version 0); Kafka 4.4.0 with librdkafka 2.16.0 (transaction version 1).",
        "*Held:* in 1 run, on Kafka 4.4.0 with Java client 4.3.1 (transaction version 2).",
        "*What to do:* Use Kafka 4.4.0 with Java client 4.3.1 (transaction version 2)",
        "only the transaction version sets those runs apart. No run with librdkafka 2.16.0 held.",
        "**2. Aborted reads and torn transactions after a late WriteTxnMarkers (KAFKA-19446).**",
        "Exactly-once processing held in 1 other run (copy-broker-killed)",
    )
    assert "it ran there once. A bug that shows in only half of the runs would be missed one time in 2." in text


def test_two_setups_that_differ_in_two_things_single_out_neither(matrix):
    only(matrix, PROVED, REFUTED)
    assert "sets those runs apart" not in analysis(matrix)


def test_the_story_has_the_held_request_in_the_order_of_time(matrix):
    finding = section(analysis(matrix), "### 1.")
    told = steps(finding)
    assert told == sorted(told, key=lambda each: each[0])
    in_order(
        "\n".join(says for _, says in told),
        "worker-0 asks to commit transaction 4",
        "worker-0 sends EndTxn to broker3: the request is held",
        "worker-0 is told that transaction 4 is committed",
        "worker-0 begins transaction 5",
        "the network delivers that EndTxn, 1.9 s late: broker3 accepted it",
        "as a result, the coordinator records PrepareCommit",
        "as a result, output/0 gets a commit marker of producer 1 epoch 0, at offset 90",
        "a consumer gets output/0 offset 62 under read_committed",
        "worker-0 aborts transaction 5",
    )
    assert finding.count("as a result") == 2
    in_order(
        finding,
        "The EndTxn that worker-0 sent for transaction 4 was held for 1.9 s, and a retry took its place.",
        "worker-0 never asked to commit that transaction",
        "![Sequence diagram](finding-1.svg)",
        "(transaction version 2), the EndTxn was delivered late as well. The broker refused it with PRODUCER_FENCED",
        "    onceproof run late-end-txn --seed 159035 --kafka 4.4.0",
    )


def test_a_story_without_tables_says_so_and_claims_no_effect(matrix):
    finding = section(analysis(matrix), "### 2.")
    in_order(finding, "cannot be read", "The WriteTxnMarkers that broker1 sent for transaction 8", "accepted it.")
    assert "as a result" not in finding and "a retry took its place" not in finding


def test_a_damaged_history_leaves_the_conclusion(matrix):
    (run_of(matrix, PROVED) / "history.jsonl").write_text("{")
    text = analysis(matrix)
    assert "**1. Aborted reads (KAFKA-17754).**" in text
    assert "cannot be read" in section(text, "### 1.") and not steps(section(text, "### 1."))


def test_an_unknown_run_does_not_hold(matrix):
    for seed in (REFUTED, KILLED):
        rewrite(run_of(matrix, seed) / "results.json", **VACUOUS)
    text = analysis(matrix)
    first = section(text, "## Conclusion").partition("**2.")[0]
    assert "*Held:*" not in first and "processing held" not in text
    in_order(first, "*Not decided:* in 1 run, on Kafka 4.4.0 with Java", "These runs show no setup that is free of it.")
    assert "2 runs ended undecided. Such a run is not counted as holding." in text
    assert section(text, "### Runs that decide nothing").count("vacuous: no request was held") == 2


def test_unknown_runs_alone_conclude_nothing(matrix):
    rewrite(only(matrix, KILLED)[0] / "results.json", **VACUOUS)
    text = analysis(matrix)
    assert text.startswith("# No conclusion on Kafka 4.4.0") and "No run shows that a guarantee holds." in text


def test_a_bug_where_it_is_recorded_as_fixed_is_news(matrix):
    rewrite(run_of(matrix, MARKER_PROVED) / "results.json", as_expected=False)
    conclusion = section(analysis(matrix), "## Conclusion")
    assert "Nothing here is new" not in conclusion
    in_order(conclusion, "**1. Aborted reads and torn", "*New:* the scenario records this bug as fixed for Kafka 4.4.0")


def test_a_setup_that_broke_once_is_not_recommended(matrix):
    proved, refuted = only(matrix, PROVED, REFUTED)
    versions = json.loads((proved / "results.json").read_text())["versions"]
    rewrite(refuted / "results.json", versions=versions, as_expected=False)
    text = analysis(matrix)
    in_order(text, "These runs show no setup that is free of it.", "did not show in 1 run on versions for which")
    assert "broke in 1 of 2 runs. With so many runs, the true share may lie anywhere from 1% to 99%" in text
    assert "](rates.svg)" in text and ET.parse(matrix / "rates.svg")


def test_an_anomaly_that_is_not_the_bug_is_not_put_down_to_it(matrix):
    rewrite(only(matrix, PROVED)[0] / "results.json", result="", as_expected=False)
    text = analysis(matrix)
    assert "KAFKA-17754" not in section(text, "## Conclusion") + section(text, "## Findings")
    assert "Aborted reads in the workload copy after a late EndTxn" in text


@pytest.mark.parametrize("found", [True, False])
def test_a_negative_control_is_no_finding_and_does_not_hold(matrix, found):
    control, _ = only(matrix, PROVED if found else REFUTED, KILLED)
    rewrite_scenario(control, bug=None)
    rewrite(control / "results.json", issue="", result="", as_expected=found)
    text = analysis(matrix)
    assert "## Findings" not in text and "processing held in 1 run (copy-broker-killed)" in text
    assert ("the scenario asked for the anomaly that it got" in text) == found
    assert ("1 run did not show exactly the anomaly that the scenario asks for" in text) != found
    assert "| late-end-txn | 1 |" in section(text, "### Expected anomalies")


@pytest.mark.long
def test_shards_are_one_matrix_and_what_none_ran_is_listed(matrix, tmp_path):
    whole = section(analysis(matrix), "## Conclusion")
    night = tmp_path / "nights" / "night"
    for number, run in enumerate(sorted(each for each in matrix.iterdir() if each.is_dir())):
        (shard := night / f"shard-{number % 2 + 1}").mkdir(parents=True, exist_ok=True)
        run.rename(shard / run.name)
    (night / "shard-1" / "latest").symlink_to(run_of(night, KILLED))
    assert section(analysis(night.parent), "## Conclusion") == whole
    ran, cut = (Cell(scenario=e, kafka="4.4.0", client="java", features={}, group_protocol="classic") for e in "ab")
    left = {"result": "left to shard 2/2", "status": "other-shard", "shard": "2/2"}
    write_json([replace(ran, result="valid", report="a"), replace(cut, **left)], night / "shard-1" / "matrix.json")
    write_json([replace(ran, **left), cut], night / "shard-2" / "matrix.json")
    (run_of(night, KILLED) / "results.json").unlink()
    text = analysis(night)
    assert "2 further runs were skipped, cut short or unreadable." in text
    in_order(text, "| it ended before it was judged |", "| b, 4.4.0, java, classic | the matrix did not get to it |")


def soak(folder, *changes):
    counts = {"inputs": 10, "outputs": 10, "transactions": 2, "phases": {}, "folder": None, "audit": "valid"}
    said = {"headline": "valid", "verdict": "valid", "as_expected": True, "expectation": "", "reasons": []}
    line = Line(scenario="copy-random", seed=1, faults=["kill"], **said, **counts)
    (folder / "soak.json").write_text(json.dumps([asdict(replace(line, **each)) for each in changes]))
    return analysis(folder)


def test_a_soak_counts_the_runs_that_it_has_removed(tmp_path):
    unknown = {"verdict": "unknown", "headline": "unknown: vacuous", "as_expected": False, "reasons": ["no effect"]}
    text = soak(tmp_path, *[{}] * 50, unknown)
    assert text.startswith("# No anomaly in 50 runs\n") and "1 run ended undecided" in text
    assert "A bug that shows in more than 5.8% of such runs would have been caught" in text


@pytest.mark.parametrize("change", [{"audit": "invalid"}, {"verdict": "invalid", "headline": "invalid: lost"}])
def test_an_anomaly_in_the_index_of_a_soak_is_not_hidden(tmp_path, change):
    text = soak(tmp_path, {}, change)
    assert text.startswith("# Anomalies in a soak\n") and "No guarantee was seen to break" not in text
    assert "1 run of a soak held" in text and "none broke" not in text


def test_a_run_that_a_soak_has_kept_is_counted_once(matrix):
    [kept] = only(matrix, PROVED)
    text = soak(matrix, {}, {"verdict": "invalid", "headline": "invalid", "folder": f"elsewhere/{kept.name}"})
    assert "broke in 1 of 2 runs" in text and "its folder is gone" not in text


@pytest.mark.parametrize(
    ("archive", "says"),
    [
        ("1034e51-judged", "# Expected anomalies only on Kafka 4.3.1"),
        ("0.2.0-applications", "1 of them could not show every anomaly"),
        ("f8fcbb4-stored", "worker-0 aborts transaction 4"),
    ],
)
@pytest.mark.sampled(1)
def test_what_earlier_releases_stored(tmp_path, archive, says):
    assert says in analysis(unpacked(f"releases/{archive}", tmp_path))


def test_an_application_is_not_given_the_client_of_the_harness(tmp_path):
    text = analysis(unpacked("releases/f8fcbb4-stored", tmp_path) / "exploration")
    assert text.startswith("# No anomaly in my-copy on Kafka 4.3.1 in 2 runs\n")
    assert "librdkafka" not in text and "transaction version" not in text


def test_texts_stay_text(matrix):
    hostile = "1. <script>a</script> | *b* _c_ [d](e) ![f](finding-1.svg) &amp; `g` \x1b"
    run = run_of(matrix, PROVED)
    rewrite_scenario(run, about=hostile.removesuffix("\x1b"))
    rewrite(run / "results.json", command="x\n\n<script>a</script>")
    (run / "report.html").touch()
    run.rename(matrix / "a) [b](c")
    analysis(matrix, "--title", hostile)
    body = (matrix / "analysis.html").read_text().partition("</style>")[2]
    escaped = "1. &lt;script&gt;a&lt;/script&gt; | *b* _c_ [d](e) ![f](finding-1.svg) &amp;amp; `g`"
    assert body.count(escaped) == 3 and "<script" not in body and "\x1b" not in body
    assert body.count("<svg") == 2 and "<img" not in body
    assert 'href="a%29%20%5Bb%5D%28c/report.html"' in body
    assert "delivers that EndTxn" in "".join(ET.parse(matrix / "finding-1.svg").getroot().itertext())


@pytest.mark.long
def test_links_lead_from_the_output_folder(matrix, tmp_path):
    (report := run_of(matrix, PROVED) / "report.html").touch()
    assert main(["analysis", str(matrix), "--output", str(tmp_path / "out")]) == 0
    links = re.findall('href="(.*?)"', (tmp_path / "out" / "analysis.html").read_text())
    assert {(tmp_path / "out" / each).resolve() for each in links} == {report}


def test_each_class_has_its_words():
    assert set(words.CLASSES) == set(FindingClass.__args__)


@pytest.mark.long
def test_a_program_of_an_earlier_release(matrix, tmp_path):
    from onceproof.suite import analysis as old

    made = old.of(matrix, "A title")
    assert made.counts == {"valid": 3, "unknown": 0, "invalid": 4}
    assert {each.explained.finding.cls for each in made.findings} == {"aborted-read", "torn-transaction"}
    assert old.markdown(made, figure=False).startswith("# A title\n")
    assert old.write(made, tmp_path) == tmp_path / "analysis.html" and (tmp_path / "rates.svg").exists()


def test_a_folder_without_runs(tmp_path, capsys):
    assert main(["analysis", str(tmp_path)]) == 2
    assert "there is no run with a verdict in this folder" in capsys.readouterr().err
    assert main(["analysis", str(tmp_path / "none")]) == 2
    (tmp_path / "run").mkdir()
    (tmp_path / "run" / "plan.json").touch()
    assert main(["analysis", str(tmp_path)]) == 2
    assert "in this folder; run: it ended before it was judged" in capsys.readouterr().err


def test_a_bug_that_only_ends_a_client_breaks_no_guarantee(matrix):
    [run] = only(matrix, REFUTED)
    rewrite_scenario(run, expect={"verdict": "valid", "client_error": {"call": "commit", "code": "INVALID_TXN_STATE"}})
    rewrite(run / "results.json", result="proved")
    events = [json.loads(each) for each in (run / "history.jsonl").read_text().splitlines()]
    answered = next(each for each in events if each["event"] == "request-answered")
    error = {"call": "commit", "code": "INVALID_TXN_STATE", "text": "", "fatal": True, "incarnation": 1}
    events.insert(events.index(answered) + 1, {"at": answered["at"], "source": "worker-0", "event": "error", **error})
    (run / "history.jsonl").write_text("".join(json.dumps(each) + "\n" for each in events))
    in_order(
        analysis(matrix),
        "# A failing client on Kafka 4.4.0\n",
        "No guarantee was seen to break. In the only run, a client failed",
        "*Failed:* in 1 run",
        "The call commit of worker-0 failed with INVALID_TXN_STATE, which its client treats as fatal.",
        "| worker-0 gets the error commit: INVALID_TXN_STATE (fatal) |",
        "| late-end-txn | a client fails |",
    )
