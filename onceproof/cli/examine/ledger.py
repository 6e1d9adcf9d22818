"""The commands `onceproof ledger` and `onceproof acknowledge`: see and close the open items of a state.

    onceproof ledger billing.state --export lost.parquet
    onceproof acknowledge billing.state --class duplicate --comment 'refunded, see ticket 812'

Neither needs a cluster or Spark, and a service may go on using the state.
"""

from __future__ import annotations

import argparse
import getpass
import os
import re
import time
from collections import Counter
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from onceproof.cli import commands, machine, values
from onceproof.cli.command_help import CommandHelp
from onceproof.cli.examine import reconciled
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.base.text import counted
from onceproof.harness.record.balance import ITEMS
from onceproof.harness.record.results import place_of

if TYPE_CHECKING:
    import pyarrow as pa

    from onceproof.verifiers.reconcile.increments.acknowledgements import Applied
    from onceproof.verifiers.reconcile.increments.state_file import Stored

_SHOWN, _ATTEMPTS, _COMMENT_MAX = 20, 5, 2_000
_PLACE = ["topic", "partition", "offset"]
_LEDGER_HELP = CommandHelp(
    does="List the unresolved items, such as lost inputs, that `reconcile --state` or `watch` has recorded. This "
    "needs no cluster, and `watch` can keep running.",
    examples={
        "List the unresolved items": "onceproof ledger billing.state",
        "Export the lost inputs, so that you can send them again": (
            "onceproof ledger billing.state --export lost.parquet"
        ),
    },
)
_ACKNOWLEDGE_HELP = CommandHelp(
    does="Mark unresolved items of `reconcile --state` or `watch` as handled, and record why. Without an option that "
    "selects items, this applies to all of them.",
    examples={
        "Close all duplicates": "onceproof acknowledge billing.state --class duplicate --comment 'refunded'",
        "Close the items of one id": "onceproof acknowledge billing.state --id A-1001 --comment 'sent again'",
    },
)


def add(subcommands: Any) -> None:
    """Add both commands to the parser of the command line."""
    parser = subcommands.add_parser(
        "ledger",
        help="list the unresolved items (such as lost inputs) that reconcile or watch has recorded",
        command_help=_LEDGER_HELP,
    )
    parser.add_argument("state", type=Path, help="the folder in which `reconcile --state` or `watch` keeps its state")
    parser.add_argument(
        "--export", type=Path, metavar="FILE", help="write the unresolved lost inputs to this Parquet file"
    )
    machine.add_json(parser, "all open items")
    parser.set_defaults(command=ledger)
    parser = subcommands.add_parser(
        "acknowledge",
        help="mark unresolved items of reconcile or watch as handled, with a comment",
        command_help=_ACKNOWLEDGE_HELP,
    )
    parser.add_argument("state", type=Path, help="the folder in which `reconcile --state` or `watch` keeps its state")
    parser.add_argument("--comment", required=True, metavar="TEXT", help="why these items need no further action")
    parser.add_argument(
        "--class",
        dest="classes",
        type=values.listed(values.one_of(ITEMS)),
        action="extend",
        default=[],
        metavar="CLASS,…",
        help=f"only items of these classes: {', '.join(ITEMS)} (default: all)",
    )
    parser.add_argument("--topic", default="", help="only items of this topic or table")
    parser.add_argument("--partition", type=values.between(0, 2**15), metavar="N", help="only items of this partition")
    parser.add_argument("--offsets", type=_offsets, metavar="FIRST-LAST", help="only items at these offsets")
    parser.add_argument("--id", action="append", default=[], help="only items with this id; may be repeated")
    parser.set_defaults(command=acknowledge)


def _offsets(text: str) -> tuple[int, int]:
    found = re.fullmatch(r"([0-9]{1,15})(?:-([0-9]{1,15}))?", text)
    if not found or int(found[1]) > int(found[2] or found[1]):
        raise argparse.ArgumentTypeError(f"{text!r:.60}: allowed: an offset, or a range such as 400-439")
    return int(found[1]), int(found[2] or found[1])


def ledger(options: argparse.Namespace) -> int:
    """Print the open items, and return 1 if there are any."""
    from onceproof.harness.record.examination import iso
    from onceproof.verifiers.reconcile.increments import acknowledgements

    machine.check(options)
    stored, now, lost = _read(options.state, export=options.export is not None)
    items = _items(now.records)
    every = items.to_pylist() if options.json else items.slice(0, _SHOWN).to_pylist()
    listed = [
        {
            "cls": it["item"],
            **{name: it[name] for name in (*_PLACE, "id")},
            "row": it["was"],
            "opened": iso(it["opened_ms"]),
        }
        for it in every
    ]
    counts, unread = dict(now.ledger.open), [each.says for each in now.ledger.unread]
    comments = [each.line for each in acknowledgements.read(options.state).values()]
    document = {"open": counts, "items": listed, "unread": unread, "acknowledgements": comments, "schema_version": 1}
    machine.write_json(options, document)
    exported = _export(lost, items, options.export) if options.export else ""
    if not machine.alone(options):
        commands.say(commands.line(f"{stored.subject}, as of {iso(stored.now_ms) or 'its last pass'}"))
        reconciled.print_table(("ledger", "open"), [(f"{cls}:", f"{counts.get(cls, 0):,}") for cls in ITEMS])
        for it in listed[:_SHOWN]:
            place = place_of(it)
            commands.say(commands.line(f"{it['row']}: {place}: id {it['id'] or 'none':.200}, since {it['opened']}"))
        if len(items) > _SHOWN:
            commands.say(f"--json has {counted(len(items) - _SHOWN, 'further record')}")
        for line in (
            *(f"unread: {it}" for it in unread),
            *(f"acknowledged by {it}" for it in comments[-_SHOWN:]),
            exported,
        ):
            if line:
                commands.say(commands.line(line))
    return commands.NOT_AS_EXPECTED if counts else commands.AS_EXPECTED


def acknowledge(options: argparse.Namespace) -> int:
    """Write an acknowledgement of the open items that the options select."""
    from onceproof.verifiers.reconcile.increments import acknowledgements

    if not 0 < len(options.comment.strip()) <= _COMMENT_MAX:
        raise BadInput(f"acknowledge: --comment: allowed: 1 to {_COMMENT_MAX:,} characters")
    user = f"uid {os.getuid()}"
    with suppress(OSError, KeyError):
        user = getpass.getuser()
    asked = acknowledgements.Acknowledgement(
        comment=commands.line(options.comment),
        user=user,
        at_ms=round(time.time() * 1000),
        until_ms=0,
        classes=options.classes,
        topic=options.topic,
        partition=options.partition,
        offsets=options.offsets,
        ids=options.id,
    )
    stored, before, _ = _read(options.state)
    asked = replace(asked, until_ms=stored.now_ms).with_others(before.ledger)
    closed = Counter(before.ledger.open) - Counter(acknowledgements.without(before, {"": asked}).ledger.open)
    if not closed:
        raise BadInput(
            f"acknowledge: {options.state}: no open item matches these options; allowed: the items that `onceproof "
            "ledger` lists"
        )
    acknowledgements.write(options.state, asked)
    commands.say(
        f"acknowledged: {', '.join((f'{n:,} {cls}' for cls, n in closed.items()))}; the next pass closes them"
        + ", but still reports a stalled input if it is lost later" * ("stalled" in closed)
    )
    return commands.AS_EXPECTED


def _read(folder: Path, *, export: bool = False) -> tuple[Stored, Applied, pa.Table | None]:
    """Return a state, its ledger without what is acknowledged by now, and its lost inputs."""
    from onceproof.verifiers.reconcile.increments import acknowledgements, state_file

    for _ in range(_ATTEMPTS):
        if (stored := state_file.read(folder)) is None:
            raise BadInput(
                f"{folder}: it has no {state_file.FILE}, so no results are recorded there; allowed: the folder of "
                "--state, after `reconcile` or `watch` has compared the records at least once"
            )
        with suppress(OSError):  # an increment has just replaced its parts
            now = acknowledgements.without(
                acknowledgements.of(folder, stored), acknowledgements.read(folder, stored.applied)
            )
            return stored, now, state_file.table(folder, stored.lost) if export and stored.lost else None
        time.sleep(0.2)
    raise HarnessError(
        f"{folder}: the data files that {state_file.FILE} names cannot be read; either a running "
        "`reconcile` or `watch` is replacing these files (try again), or the ledger in this folder is "
        "damaged"
    )


def _items(records: pa.Table | None) -> pa.Table:
    import pyarrow as pa

    if records is None:
        return pa.table({"item": pa.array([], pa.string())})
    return records.filter(records["item"].is_valid()).sort_by([(each, "ascending") for each in ("item", *_PLACE)])


def _export(lost: pa.Table | None, items: pa.Table, path: Path) -> str:
    import pyarrow as pa
    import pyarrow.compute as pc
    import pyarrow.parquet as pq

    from onceproof.suite.execution import preflight

    def places(table: pa.Table) -> pa.ChunkedArray:
        return pc.binary_join_element_wise(
            *(table[name].cast(pa.string()).fill_null("") for name in (*_PLACE, "id")), " "
        )

    if lost is None or not len(items):  # no file may be left that has records which are delivered by now
        lost = pa.table({name: pa.array([], pa.binary()) for name in ("key", "value")})
    else:
        lost = lost.filter(
            pc.is_in(places(lost), places(items.filter(pc.equal(items["item"], "lost"))).combine_chunks())
        )
    pq.write_table(lost, preflight.writable_file(path))
    empty = pc.sum(pc.and_(lost["key"].is_null(), lost["value"].is_null())).as_py() if "key" in lost.column_names else 0
    warning = (
        f"; {counted(empty, 'row|rows has|have')} no key and no value, since the topic no longer had them"
        if empty
        else ""
    )
    return f"{counted(len(lost), 'lost input')}: {path}{warning}"
