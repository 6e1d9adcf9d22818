"""The tables `[inputs]`, `[outputs]` and `[model]` that follow from what a program wrote.

    an output names its input                     `input`; a query for the fields that are copies, and for a filter
    it has a count, a total or a last value       a query with `final-per-key`
    it has a field that no such rule explains     two reference runs

A loss or a duplicate that the content of the inputs does not explain is never described as intended.
"""

import re
from collections.abc import Sequence

from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.text import counted
from onceproof.suite.drafting import decoding, values
from onceproof.suite.drafting.observation import PARTITIONS, Observation
from onceproof.suite.drafting.parts import Explained
from onceproof.suite.drafting.per_input import PerInput
from onceproof.suite.drafting.per_key import PerKey
from onceproof.suite.drafting.text import Table, Tables
from onceproof.suite.drafting.traffic import is_of_framework
from onceproof.suite.drafting.written import Output

_MOST = 0.75
_CONFIRM = "This is what the program did, so check that it is what the program should do."


def describe(part: Sequence[Explained], seen: Observation, tables: Tables) -> None:
    """Fill the tables for one part of the outputs."""
    for each in part:
        _place(tables.of("outputs", each.output.name), each.output, seen)
    if not part:
        _without_outputs(tables)
    elif not part[0].by_key and part[0].by_input:
        _by_input(part, seen, tables)
    elif part[0].by_key and part[0].by_key.deduplicates:
        _deduplicated(part[0].output, part[0].by_key, seen, tables)
    else:
        _by_key(part[0], seen, tables)
    if len(seen.sent) == 1 and not seen.sent[0].varied.keys and seen.has_changelog and seen.sent[0].key_count:
        tables.of("inputs", seen.sent[0].topic).choose(
            "It keeps state, but no key of the samples repeats, so no input needs the state of an earlier one. Give "
            "two samples the same key, and run `onceproof init` again."
        )
    _other_topics(part, seen, tables)


def _place(table: Table, output: Output, seen: Observation) -> None:
    if output.is_table:
        table.set("jdbc", "{database}", f"a table of the run's {'PostgreSQL' if seen.has_database else 'SQLite file'}")
        if output.table:
            table.set("table", output.table, "a topic has this name too")
    elif seen.partitions[output.name] != PARTITIONS:
        table.set("partitions", seen.partitions[output.name], "as the program created it")
    for key, codec in (("key_format", output.key), ("value_format", output.value)):
        if codec.format not in ("raw", "bytes"):
            table.set(key, decoding.format_key(codec))


def _without_outputs(tables: Tables) -> None:
    tables.of("outputs", "output").choose(
        "It wrote to no topic and to no table. Check that it can use the samples. If it writes to SQLite, run "
        "`onceproof init` again, and pass it {database_file} as the path. If it writes elsewhere, give it one of "
        "the placeholders in this table, and enable that line, such as:",
        "service = true                # an HTTP service at {service:output}",
        'file = "jsonl"                # a folder at {file:output}',
        'input = "json: $.id"          # the field that has the id of the input',
    )


def _name_input(each: PerInput, table: Table, seen: Observation, tables: Tables) -> None:
    found = each.identity
    table.set("input", found.output, "which input an output comes from")
    if list(found.ids) != [seen.streams[0].topic]:
        table.set("from_inputs", list(found.ids))
    for topic, selector in found.ids.items():
        if found.in_content and "id" not in (of_input := tables.of("inputs", topic)).keys:
            of_input.set("id", selector, "the outputs have this field")


def _by_input(named: Sequence[Explained], seen: Observation, tables: Tables) -> None:
    known = {each.output.name: each.by_input for each in named if each.by_input}
    first = max(known, key=lambda name: sum(known[name].counts))
    totals = [sum(each) for each in zip(*(it.counts for it in known.values()), strict=False)]
    divided = len(known) > 1 and known[first].counts.count(0) > totals.count(0)
    alternatives = divided and totals.count(1) >= _MOST * len(totals)  # the others are then lost or duplicates
    for each in named:
        table, found = tables.of("outputs", each.output.name), known[each.output.name]
        _name_input(found, table, seen, tables)
        if not alternatives:
            _count(found, table)
        elif each.output.name != first:
            table.set("instead_of", first, "an input had its output either here or there")
        if not each.output.is_table and (seen.steps or not found.in_order):
            table.set("order", "none", "its outputs were not in the order of their inputs" * (not found.in_order))
        if not each.output.is_table and found.in_own_partition and "partitions" not in table.keys:
            _with_room(each.output.name, seen, tables)
    unexplained = [it for each in known.values() for it in each.unexplained]
    needs_counts = any(each.by_content and len(set(each.counts)) > 1 and not each.where for each in known.values())
    if len(seen.streams) == 1 and (unexplained or len(seen.sent) > 1 or (needs_counts and not alternatives)):
        why = f"{unexplained[0]} depends on more than its input" if unexplained else "no simple rule gives its outputs"
        _reference(tables, "each", why, [it for each in known.values() for it in each.incidental])
    elif alternatives or (any(seen.dead_letters.values()) and not any(each.where for each in known.values())):
        return  # a model would also say which of the topics an input belongs to
    elif all(map(_has_query, known.values())):
        _copies(known, tables)
    elif needs_counts:
        tables.of("model").choose(
            "A range in `each` can hide a loss. To avoid that, set `sql` to a query that returns a row for each output."
        )


def _with_room(topic: str, seen: Observation, tables: Tables) -> None:
    """The program may write to the partition with the number of its input's, which must exist when the input grows."""
    if topic not in seen.traffic.fetched:
        tables.of("outputs", topic).set("partitions", 2 * PARTITIONS, "room for the partitions that a plan adds")
    elif "never" not in (of_input := tables.of("inputs", seen.streams[0].topic)).keys:
        of_input.set("never", ["new-partition"], f"it reads {topic} back, and may need the same partitions there")


def _has_query(found: PerInput) -> bool:
    return set(found.counts) == {1} or bool(found.where)


def _count(found: PerInput, table: Table) -> None:
    least, most, inputs = min(found.counts), max(found.counts), len(found.counts)
    stated = str(most) if least == most else f"{least}..{most}"
    if found.by_content and not found.twins:
        table.set("each", stated, "outputs for each input" if least == most else "the content of an input decides")
        return
    table.set("each", "1", "outputs for each input")
    lacking, several = found.counts.count(0), sum(each > 1 for each in found.counts)
    facts = [f"{lacking} had no output"] * bool(lacking) + [f"{several} had several"] * bool(several)
    table.choose(
        f"Of {counted(inputs, 'input')}, {' and '.join(facts)} without any fault, and their content does not explain "
        "it. A run reports that as a mistake. If it is intended, write this, and a [model] that says which:",
        f'each = "{stated}"',
    )


def _copies(known: dict[str, PerInput], tables: Tables) -> None:
    if not any(each.copies or each.where for each in known.values()):
        return
    columns: dict[str, tuple[str, str]] = {}  # the name of a column → its output and its SQL
    for name, each in known.items():
        selectors: dict[str, str] = {}
        for selector, sql in each.copies.items():
            columns[column := values.column_name(selector, columns)] = name, sql
            selectors |= {column: selector} if values.needs_selector(column, selector) else {}
        if selectors:
            tables.of("outputs", name).set("columns", selectors)
    selects = []
    for name, each in known.items():
        items = ["number", *[f"'{name}' AS topic"] * (len(known) > 1)]
        items += [_item(sql if output == name else "NULL", column) for column, (output, sql) in columns.items()]
        selects.append(_select(items, f"WHERE {each.where}" if each.where else ""))
    model = tables.of("model")
    model.note(f"This query has the fields that were copied, and the inputs that had outputs. {_CONFIRM}")
    model.set("sql", "\nUNION ALL\n".join(selects))


def _item(sql: str, name: str) -> str:
    return sql if sql == name else f"{sql} AS {name}"


def _select(items: Sequence[str], rest: str) -> str:
    one_line = f"SELECT {', '.join(items)} FROM inputs {rest}".rstrip()
    return (
        one_line
        if len(one_line) <= 100
        else "\n".join([f"SELECT {(',' + chr(10) + '       ').join(items)}", f"FROM inputs {rest}".rstrip()])
    )


def _deduplicated(output: Output, found: PerKey, seen: Observation, tables: Tables) -> None:
    table = tables.of("outputs", output.name)
    table.set("input", found.key, "which input an output comes from")
    if not output.is_table and (found.spread or seen.steps):
        table.set("order", "none")
    says = "of the inputs that shared this field, only the first had an output"
    tables.of("inputs", seen.streams[0].topic).set("id", found.field, says)


def _by_key(explained: Explained, seen: Observation, tables: Tables) -> None:
    if not _key(explained):
        tables.of("outputs", explained.output.name).choose(
            "Its outputs have no id of an input and no key, so they are compared with nothing. "
            "If they have a field of their input, add it to `unique` in load.py, name it as `id` of the input, "
            "and write it here as `input`.",
        )
    elif seen.start.guarantee == "at-most-once":
        tables.of("model").choose("Its outputs name no input, and what at-most-once allows would change any total.")
    elif (found := explained.by_key) and (found.adds_up or not found.unexplained):
        _totals(explained, found, seen, tables)
    else:
        _by_reference(explained, seen, tables)


def _key(explained: Explained) -> str:
    """Return the selector of the key by which an output can be compared; empty if it has none."""
    output = explained.output
    if explained.by_key:
        return explained.by_key.key
    if not output.is_table:
        return "key" * all(any(it.startswith("key") for it in each.fields) for each in output.items)
    return next((each for each in output.unique if not values.is_incidental(output, each, output.items)), "")


def _by_reference(explained: Explained, seen: Observation, tables: Tables) -> None:
    """A last value hides a repeated output, so all steps are compared wherever they are the same in each run."""
    output = explained.output
    if (key := _key(explained)) not in ("key", "json: $.key"):
        tables.of("outputs", output.name).set("columns", {"key": key})
    incidental = [each for each in values.selectors(output.items) if values.is_incidental(output, each, output.items)]
    by_steps = seen.start.guarantee == "exactly-once" and _has_steps(output, seen)
    _reference(
        tables,
        "steps" if by_steps else "final-per-key",
        "its outputs name no input, and no simple rule gives them",
        incidental,
    )
    if not by_steps and not (sent := seen.streams[0]).key_count:
        tables.of("model").choose(
            f"The samples of {sent.topic} have no keys, so a run cannot know that a loss would have shown, and says "
            "`unknown`. Give them their keys, or replace `reference` by a query that gives each key's last output:",
            'sql = "SELECT key, count(*) AS value FROM inputs GROUP BY key"',
        )


def _has_steps(output: Output, seen: Observation) -> bool:
    """Return whether the outputs of a key depend neither on a cache nor on how partitions are interleaved."""
    if output.is_table or len(seen.sent) > 1:
        return False
    of_keys = grouped(
        (repr([it for it in each.fields.items() if it[0].startswith("key")]), each.data) for each in output.items
    )
    longest = max(of_keys.values(), key=len)
    if len(longest) > 1 and all(each == longest[: len(each)] for each in of_keys.values()):
        return True  # as of a count
    one_each = len(output.items) == len(seen.streams[0].items)
    in_one_partition = not seen.steps and 0 < seen.streams[0].key_count <= len(of_keys)
    return len(longest) == 1 or (in_one_partition and (one_each or not seen.has_changelog))


def _totals(explained: Explained, found: PerKey, seen: Observation, tables: Tables) -> None:
    sent, table, model = seen.streams[0], tables.of("outputs", explained.output.name), tables.of("model")
    if explained.by_input and explained.by_input.identity.in_content:
        _name_input(explained.by_input, table, seen, tables)
        table.set("each", "1", "outputs for each input")
    selectors = {} if found.key == ("json: $.key" if explained.output.is_table else "key") else {"key": found.key}
    key = values.expression(sent, found.field)
    items, names = [_item(key, "key")], ["key"]
    for each in (
        each for each in found.columns if not (found.spread and found.adds_up and each.rule in ("first", "last"))
    ):
        names.append(name := values.column_name(each.selector, names))
        items.append(_item(each.sql, name))
        selectors |= {name: each.selector} if values.needs_selector(name, each.selector) else {}
    if selectors:
        table.set("columns", selectors)
    if found.spread and not found.adds_up:
        says = f"the records are not keyed by {found.field}, so only in one partition is one of them the last"
        tables.of("inputs", sent.topic).set("partitions", 1, says)
    if found.field in sent.varied.keys or found.rules <= {"count", "sum"}:
        tables.of("inputs", sent.topic).set(
            "rests", False, "no pause after each fault: later inputs cannot hide a loss"
        )
    others = f" It has no rule for {', '.join(found.unexplained)}." if found.unexplained else ""
    model.note(f"This query gave the last output of every key. {_CONFIRM}{others}")
    model.set("sql", _select(items, "GROUP BY 1"))
    model.set("compare", "final-per-key")
    if any(each.rule == "sum" and "bigint" not in each.sql for each in found.columns):
        model.set("tolerance", 0.001, "sums are rounded")


def _reference(tables: Tables, compare: str, why: str, incidental: Sequence[str]) -> None:
    model = tables.of("model")
    model.note(f"Two more runs without faults serve as the model, since {why}. A query in `sql` would be faster.")
    model.set("reference", "fault-free")
    if compare != "each":
        model.set("compare", compare)
    paths = [re.sub(r"^json: \$", "value", each).replace("key: $", "key") for each in dict.fromkeys(incidental)]
    if paths := [each for each in paths if each not in ("key", "value")]:
        model.set("ignore", paths, "these differ from run to run")


def _other_topics(compared: Sequence[Explained], seen: Observation, tables: Tables) -> None:
    """Describe the other topics that the program needs, so that a run creates them."""
    described = {*(each.topic for each in seen.sent), *(each.output.name for each in compared)}
    first = next((each for each in compared if each.by_input and not each.by_key), None)
    of_input = tables.of("inputs", seen.streams[0].topic).keys.get("id", "")
    for topic in (each for each in seen.given_topics if each not in described and not is_of_framework(each)):
        table = tables.of("outputs", topic)
        is_readable = seen.streams[0].samples.value.format == "raw" and of_input.startswith(("json", "sql", "value"))
        if (
            seen.dead_letters.get(topic)
            and first
            and len(compared) == 1
            and is_readable
            and not tables.of("model").keys
        ):
            table.set("input", of_input)
            table.set("instead_of", first.output.name, "it passed a record that it could not read on to this topic")
            table.set("order", "none")
        else:
            table.set("internal", True, "the program needs this topic; its records are compared with nothing")
