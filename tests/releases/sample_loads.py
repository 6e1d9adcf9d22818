"""The loads whose exact records `record.py` stores. They have each form of an id, a key and a time."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

from onceproof import SampleLoad

NUMBERS = (*range(200), 99_999_999, 10**8, 10**9 + 7, 10**11 + 7)  # odd records and bait are in the billions
_EVENTS = [
    {
        "key": {"shop": f"shop-{number % 2}"},
        "headers": {"trace": f"0a1b2c3d-1111-4222-8333-44445555666{number}", "kind": "sale"},
        "value": {
            "id": number,
            "order no": f"2026-A-{number}x",
            "buyer": {"mail": "zoë@example.org", "name": "Zoë 👍"},
            "coupon": coupon,
            "lines": [{"price": 12.5, "gift": False}],
            "at": "2026-12-31T23:59:00.250+01:00",
            "at_s": 1_790_000_000,
            "at_ms": 1_790_000_000_123,
        },
    }
    for number, coupon in enumerate([None, "winter", "c-9"])
]
_FILES = {
    "events.jsonl": "".join(json.dumps(event) + "\n" for event in _EVENTS),
    "lines.jsonl": '{"key": "a", "value": "17,tea,3"}\n{"value": "only words"}\n{"key": "b", "value": null}\n',
    "values.jsonl": '{"id": "A-1", "price": 1.50}\n{"id": "A-2", "price": 1e3}\n',
    "rows.csv": "id,customer,cents\nA-1,c-17,1250\nA-2,c-4,399\n",
}
_ARGUMENTS: list[dict[str, Any]] = [
    {"file": "events.jsonl"},
    {
        "file": "events.jsonl",
        "unique": ["json: $.id", "json: $['order no']", "json: $.coupon", "header: trace"],
        "keys": ["key: $.shop", "json: $.buyer.mail", "json: $.buyer.name"],
        "times": ["json: $.at", "json: $.at_s", "json: $.at_ms"],
    },
    {"file": "lines.jsonl", "unique": ["value"], "keys": ["key"], "first": 5_000_000},
    {"file": "values.jsonl", "unique": ["json: $.id"]},
    {"file": "rows.csv", "unique": ["json: $.id"], "keys": ["json: $.customer"]},
]


def generate(load: Callable[[int], Any]) -> Any:
    """Return the key, value and headers of some inputs, as JSON stores them."""
    return json.loads(json.dumps([load(number) for number in NUMBERS], default=lambda part: part.data.decode()))


def build(folder: Path, file: str, **arguments: Any) -> SampleLoad:
    return SampleLoad(folder / file, **arguments)


def record_loads(work: Path) -> None:
    folder = work / "loads"
    folder.mkdir(exist_ok=True)
    for name, text in _FILES.items():
        (folder / name).write_text(text)
    loads = [{"arguments": arguments, "records": generate(build(folder, **arguments))} for arguments in _ARGUMENTS]
    (folder / "records.json").write_text(json.dumps(loads))
