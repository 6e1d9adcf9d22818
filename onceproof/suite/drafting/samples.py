"""The user's sample records of one input, and which of their fields a load varies."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, cast

from onceproof.harness.base.errors import BadInput
from onceproof.harness.codecs import encoders
from onceproof.harness.codecs.codec import Codec, Format
from onceproof.harness.judge import id_fields
from onceproof.harness.model.applications.fields import below
from onceproof.suite.drafting.sampling import containers, schemas, selection
from onceproof.suite.drafting.sampling.export import Reading
from onceproof.workloads import sample_load
from onceproof.workloads.sample_load import Content

_OWN_ID = re.compile(r"(?i)^(json: \$\.|key: \$\.)((event|message|msg)_?)?(id|uuid|number|seq|sequence)$")
_EMAIL = re.compile(r"[\w.+-]+@[\w-]+(\.[\w-]+)+")
_NUMBERING = re.compile(r"(?i)(\b|_)(number|no|nr|seq|sequence|ref|reference)$|[a-z](Number|No|Ref)$")


@dataclass(frozen=True, kw_only=True)
class Samples:
    """Records with their formats. `topic` is empty if the user has not said which input they are of.

    `stem` is the name of their file or topic. `schemas` has the file of the schema of `key` and of `value`.
    `read_as` is the `--sample-format` of their file, and `notes` say what was left out or moved.
    """

    records: Sequence[Content]
    stem: str
    topic: str = ""
    key: Codec = field(default_factory=Codec)
    value: Codec = field(default_factory=Codec)
    schemas: Mapping[str, Path] = field(default_factory=dict)
    read_as: str = ""
    notes: Sequence[str] = ()

    def jsonl(self) -> str:
        """Return the records as a load file."""
        rows = (
            {"key": each.key, "value": each.value, **({"headers": each.headers} if each.headers else {})}
            for each in self.records
        )
        return "".join(f"{encoders.json_text(each)}\n" for each in rows)


@dataclass(frozen=True, kw_only=True)
class Varied:
    """The arguments of `SampleLoad`."""

    unique: tuple[str, ...] = ()
    keys: tuple[str, ...] = ()
    times: tuple[str, ...] = ()
    first: int = 0


def of_file(path: Path, *, topic: str = "", **options: Any) -> Samples:
    """Return the first records of an export, oldest first. `options` are the fields of `Reading`. Raises BadInput."""
    reading = Reading(**options)
    export = containers.export(path, reading)
    records, notes = selection.select(export, reading, source=str(path), topic=topic)
    found = Samples(records=records, stem=path.name.partition(".")[0], topic=topic, read_as=export.format, notes=notes)
    if not reading.key_format:
        return found
    codec = Codec(format=cast("Format", reading.key_format))
    return _with_codec(found, "key", codec, f"--key-format {reading.key_format}")


def with_schema(
    samples: Samples, path: Path, *, message: str, registry: bool, part: str = "value", decimals: str = ""
) -> Samples:
    """Return samples whose `key` or `value` has a schema. Raises BadInput if it is wrong, or one does not fit it."""
    codec = schemas.codec_of(path, part=part, message=message, registry=registry)
    encoded = _with_codec(samples, part, codec, str(path), decimals)
    return replace(encoded, schemas={**samples.schemas, part: path.absolute()})


def _with_codec(samples: Samples, part: str, codec: Codec, origin: str, decimals: str = "") -> Samples:
    try:
        fitted = replace(samples, records=schemas.fit(samples.records, part, codec, decimals))
    except ValueError as error:
        raise BadInput(f"the samples of {samples.stem} do not fit {origin}: {error}") from None
    return replace(fitted, key=codec) if part == "key" else replace(fitted, value=codec)


def fields(record: Content) -> dict[str, Any]:
    """Return the value of each selector in a record. That of a field in an array is the tuple of its values."""
    found: dict[str, Any] = {f"header: {name}": each for name, each in record.headers.items() if name.isprintable()}
    for part, root in (("key", "key: $"), ("value", "json: $")):
        for name, each in below(root, getattr(record, part)):
            place = part if name == root else name
            found[place] = (*found.get(place, ()), each) if "[*]" in name else each
    return {name: each for name, each in found.items() if each is not None}


def varied(samples: Samples, *, fixed: Sequence[str] = ()) -> Varied:
    """Return the fields that a load changes, without the `fixed` ones.

    The load keeps the shape of the samples: an id that differs in all of them is unique, and one that repeats is a key.
    The record's key repeats too, unless it is an id, since ten samples rarely have two of one customer.
    """
    columns = _columns(samples.records)
    times = [name for name, its in columns.items() if all(sample_load.later(each, 0) for each in its.values())]
    times = [name for name in times if name != "key" and not id_fields.is_named_id(name)]
    columns = {name: its for name, its in columns.items() if name not in (*times, *fixed)}
    distinct = [name for name, its in columns.items() if len(set(its.values())) == len(its)]
    ids = [name for name, its in columns.items() if _is_id(name, its, samples.stem) and _is_settable(name, samples)]
    own = [name for name in ids if name in distinct and _is_own(name, samples.stem)]
    of_key = [name for name in columns if name.startswith("key") and _is_settable(name, samples)]
    of_key = [name for name in of_key if name in ids] or of_key[:1]
    like_key = [name for name in columns if any(columns[name] == columns[each] for each in of_key)]
    others = [name for name in ids if name in distinct and name not in like_key]
    key_is_id = all(each in distinct for each in of_key) and (any(each in own for each in like_key) or not others)
    if not own and any(each in ids for each in like_key if not each.startswith("key")):
        key_is_id = all(each in distinct for each in of_key)  # it may be the primary key of a table
    unique = [*others, *like_key * key_is_id]
    keys = [*like_key * (not key_is_id), *(name for name in ids if name not in distinct and name not in like_key)]
    if "value" in distinct and "value" not in like_key and _is_line(columns["value"]):
        unique, keys = ["value", *others], [*like_key, *(name for name in keys if name not in like_key)]
    copies = [name for name in columns if any(columns[name] == columns[each] for each in unique)]
    return Varied(unique=tuple(dict.fromkeys([*unique, *copies])), keys=tuple(keys), times=tuple(times))


def references(first: Samples, other: Samples) -> list[str]:
    """Return the fields of the first input that name a key of another one, which is then a table to join.

    Two inputs whose records share their ids are both streams.
    """
    keys = Counter(str(each.key) for each in other.records if each.key is not None)
    columns = _columns(first.records)
    found = [name for name, its in columns.items() if 2 * sum(str(e) in keys for e in its.values()) > len(its)]
    return [] if any(_is_own(name, first.stem) for name in found) else found


def _columns(records: Sequence[Content]) -> dict[str, dict[int, str | int]]:
    """Return the fields that have text or an integer wherever they are, each with its value in each record."""
    found = defaultdict[str, dict[int, Any]](dict)
    for number, record in enumerate(records):
        for name, each in fields(record).items():
            found[name][number] = each
    return {name: its for name, its in found.items() if all(type(each) in (str, int) for each in its.values())}


def _is_id(name: str, values: Mapping[int, str | int], stem: str) -> bool:
    drawn = all(sample_load.UUID_TEXT.fullmatch(str(each)) for each in values.values())
    is_address = all(_EMAIL.fullmatch(str(each)) for each in values.values())
    numbered = bool(_NUMBERING.search(name)) and len(set(values.values())) == len(values)
    return drawn or is_address or numbered or id_fields.is_named_id(name) or _is_own(name, stem)


def _is_own(name: str, stem: str) -> bool:
    """Return whether a field is the record's own id by its name, as `id` and `order_id` are in a file of orders."""
    noun = re.escape(re.sub(r"[^a-z]", "", stem.lower()).removesuffix("s"))
    return bool(_OWN_ID.match(name) or re.search(rf"(?i)\$\.({noun})[._]?(id|number)$", name))


def _is_settable(name: str, samples: Samples) -> bool:
    return name != "key" or samples.key.format not in ("short", "float", "double")


def _is_line(values: Mapping[int, str | int]) -> bool:
    return all(isinstance(each, str) for each in values.values())


def load_file(loads: Mapping[str, tuple[str, Varied]]) -> str:
    """Return the text of load.py, with a function of each name for a file of samples."""
    return "\n".join(_lines(loads)) + "\n"


def _lines(loads: Mapping[str, tuple[str, Varied]]) -> Iterator[str]:
    yield '"""The load: each input is one of the samples, with new values in these fields."""\n'
    yield "from pathlib import Path\n\nfrom onceproof import SampleLoad"
    whys = {"unique": "new in each input", "keys": "shared by several inputs", "times": "a second later in each input"}
    for name, (file, changes) in loads.items():
        yield f"\n{name} = SampleLoad(\n    Path(__file__).parent / {encoders.json_text(file)},"
        for key, why in whys.items():
            if (places := getattr(changes, key)) or key != "times":
                yield f"    {key}=[{', '.join(map(encoders.json_text, places))}],  # {why}"
        yield from [f"    first={changes.first:_},  # so that its ids are not those of another input"] * bool(
            changes.first
        )
        yield ")"
