"""A reconciliation in Prometheus' text format, for the textfile collector of its node exporter."""

from collections.abc import Iterable, Iterator, Mapping
from typing import get_args

from onceproof.harness.record.examination import Examination
from onceproof.harness.record.results import Results, Verdict

_PREFIX = "onceproof_reconcile_"
_CLASSES = ("aborted-read", "duplicate", "lost")
Samples = Iterable[tuple[Mapping[str, object], float]]


def metrics(
    outputs: str, last: tuple[Examination, Results, float] | None, *, totals: Mapping[str, int], up: bool
) -> str:
    """Return the file. `last` is the last pass that came to a verdict, with its time in seconds since 1970.

    `outputs` is the label `pipeline` of every sample, so that several files can be collected together. `totals` has
    the records that all increments found, by class, and `up` says whether the last attempt came to a verdict.
    """

    def metric(name: str, says: str, samples: Samples) -> Iterator[str]:
        yield f"# HELP {_PREFIX}{name} {says}"
        yield f"# TYPE {_PREFIX}{name} {'counter' if name.endswith('_total') else 'gauge'}"
        for labels, value in samples:
            named = ",".join(f'{key}="{_escaped(each)}"' for key, each in {"pipeline": outputs, **labels}.items())
            yield f"{_PREFIX}{name}{{{named}}} {value}"

    found = (({"class": cls}, totals.get(cls, 0)) for cls in sorted({*_CLASSES, *totals}))
    lines = [
        *metric("up", "Whether the last attempt came to a verdict.", [({}, int(up))]),
        *metric("findings_total", "Lost inputs and wrong outputs that were found, by class.", found),
    ]
    if last is not None:
        examined, judged, time_s = last
        verdicts = (({"verdict": each}, int(each == judged.verdict)) for each in get_args(Verdict))
        rows = (
            ({"output": each.output, "side": side, "row": row}, count)
            for each in examined.balances
            for side, counts in (("inputs", each.inputs), ("outputs", each.outputs))
            for row, count in counts.items()
        )
        lags = [
            ({"output": each.output, "topic": each.topic, "partition": each.partition}, each) for each in examined.lags
        ]
        lines += metric("last_verdict_timestamp_seconds", "When the last verdict was reached.", [({}, round(time_s))])
        lines += metric("verdict", "1 for the last verdict.", verdicts)
        lines += metric("records", "The balance of the last verdict.", rows)
        lines += metric("lag_records", "Inputs that wait for their outputs.", ((it, each.inputs) for it, each in lags))
        lines += metric(
            "lag_seconds", "The age of the oldest input that waits.", ((it, each.age_s) for it, each in lags)
        )
    return "\n".join(lines) + "\n"


def _escaped(value: object) -> str:
    return str(value).replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
