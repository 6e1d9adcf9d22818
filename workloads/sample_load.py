"""A load of any length from a few sample records. Each input is one of them, with new ids, keys and times.

    sample      k7    {"id": "A-17",        "customer": "k7",   "cents": 250}
    input 41    k52   {"id": "A-100000041", "customer": "k52",  "cents": 250}

Most keys get a few inputs and then no more, so that later inputs do not overwrite a loss. The others last for the whole
run, so that their state must survive every fault.
"""

import re
import zlib
from collections.abc import Sequence
from contextlib import closing, suppress
from copy import deepcopy
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import islice
from pathlib import Path
from typing import Any

import xxhash

from onceproof.harness.base.errors import BadInput
from onceproof.harness.codecs.decoding import document
from onceproof.harness.codecs.encoders import Spelled, json_text
from onceproof.harness.model.applications import selector
from onceproof.workloads.load_files import reader
from onceproof.workloads.load_files.record import FileRecord

_SAMPLES_MAX = 1_000
# An id has nine digits, so that it fits an integer of 32 bits and can be found in any text.
SERIAL = r"(?<![0-9])[1-3][0-9]{8}(?![0-9])"
UUID_TEXT = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
MADE_UUID = "-0000-4000-8000-"
_RANGE = 100_000_000
_LASTING_KEYS, _LASTING_EVERY = 40, 4
_INPUTS_OF_A_KEY, _OPEN_KEYS = 6, 30
_STEP = re.compile(r"\.(\w+)|\['([^']*)'\]")
_ISO = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d")


@dataclass(kw_only=True)
class Content:
    """A record whose key and value are decoded: each is text, an object or array of JSON, or None."""

    key: Any
    value: Any
    headers: dict[str, str | None]

    def get(self, place: str) -> Any:
        """Return what a selector selects; None if there is nothing."""
        with suppress(LookupError, TypeError):
            holder, name = self._holder(place)
            return holder[name]
        return None

    def put(self, place: str, value: object) -> None:
        """Replace what a selector selects, unless that is missing or null."""
        if self.get(place) is not None:
            holder, name = self._holder(place)
            holder[name] = value

    def _holder(self, place: str) -> tuple[Any, str]:
        found = selector.parse(place)
        if found.kind == "header":
            return self.headers, found.text
        steps = [found.kind, *(plain or quoted for plain, quoted in _STEP.findall(found.text))]
        holder: Any = vars(self)
        for step in steps[:-1]:
            holder = holder[step]
        return holder, steps[-1]


def content(record: FileRecord) -> Content:
    """Return a record of a load file, decoded. Raises BadInput if it has bytes that are no text."""
    try:
        headers = {name: None if each is None else each.decode() for name, each in record.headers}
        return Content(key=document(record.key), value=document(record.value), headers=headers)
    except UnicodeDecodeError:
        raise BadInput(f"{record.where}: binary data; allowed in a sample: text and JSON") from None


def spelled(part: object) -> Spelled | None:
    """Return a decoded key or value as an encoder takes it."""
    return None if part is None else Spelled((part if isinstance(part, str) else json_text(part)).encode())


class SampleLoad:
    """The function of a load (`value = "load.py:NAME"`) that varies the records of a file.

    - `file`: a load file, of which the first 1,000 records are the samples.
    - `unique`: the fields that are new in each input, such as its id.
    - `keys`: the fields whose values several inputs share, such as a customer.
    - `times`: the fields with a time, in ISO 8601 or since 1970. It advances by a second with each input.
    - `first`: what is added to the numbers in its ids and keys, so that they differ from those of another input.

    A field is a selector: `key`, `value`, `json: $.PATH`, `key: $.PATH` or `header: NAME`. A new value has the form of
    the sample's. Raises BadInput if the file cannot be read, or if no sample has a field.
    """

    def __init__(
        self,
        file: str | Path,
        *,
        unique: Sequence[str] = (),
        keys: Sequence[str] = (),
        times: Sequence[str] = (),
        first: int = 0,
    ) -> None:
        with closing(reader.records(Path(file))) as records:
            self._samples = [content(each) for each in islice(records, _SAMPLES_MAX)]
        self._unique, self._keys, self._times, self._first_number = unique, keys, times, first
        self._forms = {each: self._first(each, file) for each in (*unique, *keys, *times)}
        for place in (each for each in times if later(self._forms[each], 0) is None):
            raise BadInput(
                f"{file}: {place}: its value is not a time; allowed: ISO 8601, or seconds or milliseconds since 1970"
            )

    def _first(self, place: str, file: str | Path) -> str | int:
        try:
            found = next((it for each in self._samples if (it := each.get(place)) is not None), None)
        except ValueError as error:
            raise BadInput(str(error)) from None
        if not isinstance(found, str | int):
            raise BadInput(
                f"{file}: {place}: no sample has a usable value in this field; allowed: a field with text or an "
                "integer in some record"
            )
        return found

    def __call__(self, number: int, _random: object = None) -> tuple[object, object, list[tuple[str, str | None]]]:
        """Return key, value and headers of an input."""
        made = self.content(number)
        return spelled(made.key), spelled(made.value), list(made.headers.items())

    def sample_of(self, number: int) -> int:
        """Return which sample an input is made of. The first inputs are each of them in turn."""
        return (number if number < len(self._samples) else _drawn(number, "sample")) % len(self._samples)

    def content(self, number: int) -> Content:
        """Return an input, decoded."""
        made, own = deepcopy(self._samples[self.sample_of(number)]), serial(self._first_number + number)
        for place in self._unique:
            made.put(place, _in_form(made.get(place), own, place))
        for place in self._keys:
            made.put(place, _in_form(self._forms[place], _key_number(own - _RANGE), place))
        for place in self._times:
            made.put(place, later(self._forms[place], serial(number) - _RANGE))
        return made


def serial(number: int) -> int:
    """Return the id of an input. Odd records and bait have numbers in the billions, and ranges of ids of their own."""
    return _RANGE * (1 + (number >= 10**9) + (number >= 10**11)) + number % _RANGE


def _drawn(number: int, what: str) -> int:
    return xxhash.xxh32_intdigest(f"{what} {number}".encode())


def _key_number(number: int) -> int:
    if not _drawn(number, "lasts") % _LASTING_EVERY:
        return 1 + _drawn(number, "key") % _LASTING_KEYS
    return 1 + _LASTING_KEYS + number // _INPUTS_OF_A_KEY + _drawn(number, "key") % _OPEN_KEYS


def _in_form(form: object, number: int, place: str) -> object:
    """Return a number in the form of a sample's value: as an integer, as the end of a UUID, or in a text."""
    if not isinstance(form, str):
        return number
    if UUID_TEXT.fullmatch(form):
        return f"{zlib.crc32(b'%d' % number):08x}{MADE_UUID}{number:a>12}"
    if "@" in form and place != "value":
        return form.replace("@", f"-{number}@", 1)
    if place == "value" and re.search(r"[^\W\d]\s+[^\W\d]", form) and not re.search(r"\d", form):
        return f"{form} {number}"
    # The first number of a line, as of CSV, is more likely to be its id, and the last one of a name.
    found = re.search(r"\d+" if place == "value" else r"\d+(?!.*\d)", form, re.DOTALL)
    return f"{form[: found.start()]}{number}{form[found.end() :]}" if found else f"{form}-{number}"


def later(time: object, seconds: int) -> str | int | None:
    """Return a time that is so many seconds later, in the same form; None if it is no time between 2001 and 2065."""
    if isinstance(time, str) and (found := _ISO.match(time)):
        with suppress(ValueError, OverflowError):
            moved = datetime.fromisoformat(found[0]) + timedelta(seconds=seconds)
            return moved.isoformat(sep=time[10]) + time[found.end() :]
    for unit in (1, 1_000, 1_000_000) if isinstance(time, int) else ():
        if isinstance(time, int) and 10**9 <= time // unit < 3 * 10**9:
            return time + seconds * unit
    return None
