"""How long the outputs of an application must rest after its group has reached lag 0."""

from types import SimpleNamespace

import pytest

from onceproof.harness.context.visible_rows import VisibleRows
from onceproof.harness.record.events import ClusterSample, FaultBegins, Finished, Stalled
from onceproof.harness.record.history import Events
from onceproof.run import rest
from tests.unit.still_cluster import StillContext

BY_KEY = {"input": "key"}


@pytest.mark.parametrize(
    ("outputs", "sizes", "seconds"),
    [
        ({"a": BY_KEY}, {"a": 100}, None),
        ({"a": BY_KEY}, {"a": 99}, 12),
        ({"a": BY_KEY}, {"a": 101}, 3),
        ({"a": BY_KEY, "b": BY_KEY}, {"a": 110, "b": 90}, 12),
        ({"a": BY_KEY, "dead": {**BY_KEY, "instead_of": "a"}}, {"a": 90, "dead": 10}, None),
        ({"a": {**BY_KEY, "each": "1..2"}}, {"a": 100}, 3),
        ({"a": {}}, {"a": 100}, 3),
    ],
)
def test_the_less_complete_the_outputs_look_the_longer_they_rest(outputs, sizes, seconds):
    still = StillContext(app={"command": ["true"], "transactional": False}, outputs=outputs)
    assert rest.patience_s(still.names.pipeline, sizes, 100) == seconds


def test_a_pause_that_a_fault_makes_is_none_of_the_application():
    ends = [0, 5, 5, 5, 5, 9, 12, *[12] * 20, 30]
    samples = [
        ClusterSample(at=float(at), input_end=0, committed=0, output_hw=end, output_lso=end)
        for at, end in enumerate(ends)
    ]
    fault = FaultBegins(at=6.5, fault="0-kill", name="kill", open_transactions=None)
    assert rest.longest_pause_s(Events([*samples, fault])) == 3


@pytest.mark.parametrize(
    ("app", "sizes", "last"),
    [
        ({}, [100, 105], 100),
        ({}, [95, 100, 105], 105),
        ({"command": ["true", "{state}"], "guarantee": "at-least-once"}, [100, 105], 105),
    ],
)
def test_a_relay_with_duplicates_is_not_stopped_at_the_right_number(app, sizes, last, monkeypatch, tmp_path):
    still = StillContext(app={"command": ["true"], "transactional": False} | app, outputs={"a": BY_KEY})
    looks = iter(sizes)
    still.context.stores["a"] = SimpleNamespace(size=lambda: next(looks, sizes[-1]))
    still.noted.append(Finished(source="generator", records=100, acknowledged=100))
    monkeypatch.setattr(rest, "_ENOUGH_S", 0.1)
    quiet = rest.Quiet(still.context, 0.0, tmp_path, "local[*]")
    rest.wait(still.context, quiet, lambda: True, deadline_s=30)
    assert quiet.sizes == {"a": last}


@pytest.mark.parametrize(
    ("answers", "reasons"),
    [
        ([True], []),
        ([False], ["the last inputs still have no outputs 1 s after the lag reached 0"]),
        ([], ["the outputs still cannot be read 1 s after the lag reached 0: OSError: database is locked"]),
    ],
)
def test_a_query_that_fails_does_not_mean_that_outputs_are_missing(answers, reasons, monkeypatch, tmp_path):
    still = StillContext(app={"command": ["true", "{state}"], "transactional": False}, outputs={"a": BY_KEY})
    still.context.stores["a"] = SimpleNamespace(size=lambda: 100)
    monkeypatch.setattr(rest, "_ENOUGH_S", 0.0)
    monkeypatch.setattr(rest, "_LAST_MISSING_S", 1.0)
    queries = iter([None, *answers])

    def last_written():
        if (answer := next(queries, None)) is None:
            raise OSError("database is locked")
        return answer

    rest.wait(still.context, rest.Quiet(still.context, 0.0, tmp_path, "local[*]"), last_written, deadline_s=30)
    assert [each.reason.split(";")[0] for each in still.noted if isinstance(each, Stalled)] == reasons


def test_rows_that_all_become_visible_at_once_are_asked_for_again(monkeypatch, tmp_path):
    still = StillContext(app={"command": ["true", "{state}"], "transactional": False}, outputs={"a": BY_KEY})
    asked = []
    output = SimpleNamespace(size=lambda: 100, visible_size=lambda: 100 if asked else 0)
    still.context.stores["a"], still.context.visible = output, VisibleRows({"a": output})
    monkeypatch.setattr(rest, "_ENOUGH_S", 0.0)
    monkeypatch.setattr(rest, "_LAST_MISSING_S", 1.0)

    def last_written():
        asked.append(bool(output.visible_size()))
        return asked[-1]

    rest.wait(still.context, rest.Quiet(still.context, 0.0, tmp_path, "local[*]"), last_written, deadline_s=30)
    assert (asked, [each for each in still.noted if isinstance(each, Stalled)]) == ([False, True], [])
