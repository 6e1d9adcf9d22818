"""The built-in workloads of release 1034e51, whose run folders have only the name of their workload.

Today's workloads cannot take their place, because the digests in a run's tables were made with the SQL of that release.
"""

import json
from collections.abc import Mapping
from functools import cache
from pathlib import Path

from onceproof.harness.model.workload import Aggregate, Claim, Declaration, Wiring


@cache
def built_in() -> Mapping[str, Declaration]:
    """Return their declarations by name. A worker process may ask for them, so they are read without pydantic."""
    found = {}
    for name, keys in json.loads(Path(__file__).with_suffix(".json").read_text(encoding="utf-8")).items():
        keys["topics"] = tuple(keys.get("topics", ["output"]))
        parts = {"claim": Claim, "wiring": Wiring, "aggregate": Aggregate}
        keys |= {key: kind(**keys[key]) for key, kind in parts.items() if key in keys}
        found[name] = Declaration(name=name, **keys)
    return found
