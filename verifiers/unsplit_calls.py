"""Keep a verdict from calling an input lost whose output may be one of several records in the body of a call.

    POST /events  [{"number":40}, {"number":41}]      without `records`, one output, and 41 seems to have none

Where every input has its outputs, each call is one output, as the description says.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pyarrow.compute as pc
import pyarrow.parquet as pq

from onceproof.harness.record.results import CheckResult, Reason

_OF_ABSENCE = {"lost", "reset-skip", "wrong-aggregate"}
_WITHHELD = {*_OF_ABSENCE, "phantom", "corrupted"}  # such a body may have no id, and no field of the model


def weighed(folder: Path, checked: Sequence[CheckResult], *, troubled: bool) -> tuple[list[CheckResult], list[Reason]]:
    """Return the results without the findings that such calls may explain, and the reasons that take their place.

    A run that is `troubled`, such as one that has waited for outputs in vain, gets these reasons as well.
    """
    absent = any(each.cls in _OF_ABSENCE for check in checked for each in check.findings)
    doubted = absent or troubled or any(check.reasons for check in checked)
    reasons = _reasons(folder / "tables" / "calls.parquet") if doubted else []
    if not (reasons and absent):
        return list(checked), reasons
    kept = [replace(it, findings=[each for each in it.findings if each.cls not in _WITHHELD]) for it in checked]
    return kept, reasons


def _reasons(calls: Path) -> list[Reason]:
    if not calls.exists() or "records" not in pq.read_schema(calls).names:
        return []
    several = pq.read_table(calls, columns=["output", "records"]).filter(pc.field("records") > 1)
    return [
        Reason(
            kind="indeterminate",
            code="calls-not-split",
            says=f"outputs.{row['output']}: the bodies of its calls seem to hold several records each, up to "
            f"{row['records_max']:,}, so a missing output may be inside one; say in `service` how to split a "
            'body: records = "array", "ndjson", "lines", "elasticsearch", "json: $.FIELD" or "one"',
        )
        for row in several.group_by("output").aggregate([("records", "max")]).sort_by("output").to_pylist()
    ]
