"""Recognise the ids of episodes in the other forms in which stores keep them, and spell them as the samples do.

    00112233-4455-6677-8899-aabbccddeeff    as it was sent
    77665544 33221100 ffeeddcc bbaa9988     MongoDB's legacy order of Java
    33221100 55447766 8899aabb ccddeeff     the order of .NET, also in MongoDB and SQL Server
    66774455 00112233 8899aabb ccddeeff     MySQL's UUID_TO_BIN(id, 1)

Each order may come as hexadecimal digits, in Base64 or as bytes, also inside a key. A number may come as eight bytes.
An id of 16 hexadecimal digits, or the last 16 of a longer one, may come as bytes, in Base64 or as a number of 64 bits.
The text of any id, such as `c-17` or `Order:17001`, may come in Base64.
The bytes do not say which order they have. So a text is changed only if it then has an id that was really sent.
"""

import base64
import re
from collections.abc import Collection, Container, Iterator
from contextlib import suppress
from urllib.parse import unquote

# For each byte of a UUID, where it is stored.
_ORDERS = (
    tuple(range(16)),
    (*range(7, -1, -1), *range(15, 7, -1)),
    (3, 2, 1, 0, 5, 4, 7, 6, *range(8, 16)),
    (4, 5, 6, 7, 2, 3, 0, 1, *range(8, 16)),
)
_IN_HEX = re.compile(r"(?i)(?<![0-9a-f])[0-9a-f]{8}(-?)(?:[0-9a-f]{4}\1){3}[0-9a-f]{12}(?![0-9a-f])")
_IN_BASE64 = re.compile(r"(?<![^:=\s\"'])[\w+/-]{21}[AQgw](?:==)?(?![\w+/=-])", re.ASCII)
_LONG_IN_HEX = re.compile(r"(?i)(?<![0-9a-z])(?:[0-9a-f]{16}){1,2}(?![0-9a-z])")
_LONG_IN_BASE64 = re.compile(r"[\w+/-]{11}=", re.ASCII)
_TEXT_IN_BASE64 = re.compile(r"[\w+/-]{4,}={0,2}", re.ASCII)
_MAY_BE_TOKEN = re.compile(r"(?=([0-9]{9}))")
_ID_LENGTH_MIN = 3  # a shorter one is in other texts by chance
_LONG_NUMBER = re.compile(r"-?[0-9]{10,20}")
_MARKS_OF_BASE64 = {"+": "(?:[+-]|%2[Bb])", "/": "(?:[/_]|%2[Ff])"}
_CHARACTERS_OF_A_TOKEN = 7
_LONG_DIGITS = 16
_LONG_HEAD_DIGITS = 7
_UUID_BYTES = 16
_LONG_BYTES = 8
_HEAD_DIGITS = 23  # a copy has its token in the other nine


class IdSpellings:
    """Knows the UUIDs and numbers in the values of the samples. `tokens` are always those that were sent so far.

    The ids that were sent `in_base64` are found whatever stands beside them, and also if a URL quotes them.
    """

    def __init__(self, sample_values: Collection[str], in_base64: Collection[str] = ()) -> None:
        self._as_sent = re.compile(f"(?=({'|'.join(map(_pattern_of_copies, in_base64))}))") if in_base64 else None
        self._texts = {value for value in sample_values if len(value) >= _ID_LENGTH_MIN}
        self._numbers = {value for value in sample_values if value.isdecimal()}
        self._uuids = {_bytes_of(found[0]) for value in sample_values for found in _IN_HEX.finditer(value)}
        self._heads = {uuid.hex()[:_HEAD_DIGITS] for uuid in self._uuids}
        # No order mixes the halves, and the first one has no token.
        self._first_halves = {
            bytes(uuid[order.index(at)] for at in range(8)) for uuid in self._uuids for order in _ORDERS
        }
        in_hex = (found[0] for value in sample_values for found in _LONG_IN_HEX.finditer(value))
        self._longs = {digits[-_LONG_DIGITS:].lower() for digits in in_hex}
        self._heads_of_longs = {digits[:_LONG_HEAD_DIGITS] for digits in self._longs}

    def usual(self, text: str, tokens: Container[int]) -> str:
        """Return a text with its known ids in digits. Bytes in it are decoded as UTF-8, or else as Latin-1."""
        if self._longs and (digits := self._known_long(text, tokens)):
            return digits
        for found in self._as_sent.findall(text) if self._as_sent else ():
            text = text.replace(found, self._sent_id(found, tokens) or found)
        text = self._known_text(text, tokens) or text
        if not (text.isascii() and text.isprintable()):
            for data in _encodings(text):
                if spelled := self._number(data, tokens) or self._with_uuid_of_bytes(data, tokens):
                    return spelled
        if not self._uuids or len(text) < _UUID_BYTES:  # speed
            return text
        text = _IN_HEX.sub(lambda found: self._in_usual_order(found[0], tokens), text)
        return _IN_BASE64.sub(lambda found: self._decoded(found[0], tokens), text)

    def _known_long(self, text: str, tokens: Container[int]) -> str:
        """Return the digits of the id of eight bytes that a whole text stands for; nothing for any other text."""
        for digits in _readings_as_long(text):
            tail = digits[_LONG_HEAD_DIGITS:]
            has_token = digits[:_LONG_HEAD_DIGITS] in self._heads_of_longs and tail.isdecimal() and int(tail) in tokens
            if has_token or digits in self._longs:
                return digits
        return ""

    def _known_text(self, spelled: str, tokens: Container[int]) -> str:
        """Return the text with a known id that a whole text spells in Base64; nothing for any other text."""
        if spelled.isdecimal() or spelled in self._texts or not _TEXT_IN_BASE64.fullmatch(spelled):
            return ""
        try:
            text = base64.urlsafe_b64decode(f"{spelled}==").decode("ascii")
        except ValueError:
            return ""
        has_token = any(int(digits) in tokens for digits in _MAY_BE_TOKEN.findall(text))
        is_known = has_token or any(value in text for value in self._texts)
        return text if is_known and text.isprintable() else ""

    def _sent_id(self, spelled: str, tokens: Container[int]) -> str:
        data = base64.urlsafe_b64decode(f"{unquote(spelled)}==")
        if len(data) == _LONG_BYTES:
            return self._known_long(base64.b64encode(data).decode(), tokens)
        return (self._known(data, tokens) or b"").hex()

    def _number(self, data: bytes, tokens: Container[int]) -> str:
        """Return the known number that eight bytes are in either order; nothing for any other bytes."""
        if len(data) != _LONG_BYTES:
            return ""
        numbers = (int.from_bytes(data, "big"), int.from_bytes(data, "little"))
        return next((str(number) for number in numbers if number in tokens or str(number) in self._numbers), "")

    def _in_usual_order(self, digits: str, tokens: Container[int]) -> str:
        stored = _bytes_of(digits)
        uuid = self._known(stored, tokens)
        return digits if uuid in (None, stored) else uuid.hex()

    def _decoded(self, text: str, tokens: Container[int]) -> str:
        uuid = self._known(base64.urlsafe_b64decode(f"{text[:22]}=="), tokens)
        return uuid.hex() if uuid else text

    def _with_uuid_of_bytes(self, data: bytes, tokens: Container[int]) -> str:
        """Return bytes as a text in which each known UUID has its digits; nothing if they have none."""
        starts = (
            found.start() for half in self._first_halves for found in re.finditer(b"(?=%s)" % re.escape(half), data)
        )
        pieces = []
        end = 0
        for start in sorted(starts):
            if start >= end and (uuid := self._known(data[start : start + _UUID_BYTES], tokens)):
                pieces += [data[end:start].decode("latin-1"), uuid.hex()]
                end = start + _UUID_BYTES
        return " ".join(filter(None, [*pieces, data[end:].decode("latin-1")])) if pieces else ""

    def _known(self, stored: bytes, tokens: Container[int]) -> bytes | None:
        """Return the UUID of a sample or of a copy that these bytes are in some order."""
        if len(stored) != _UUID_BYTES or stored[:8] not in self._first_halves:
            return None
        for order in _ORDERS:
            uuid = bytes(stored[at] for at in order)
            head = uuid.hex()[:_HEAD_DIGITS]
            tail = uuid.hex()[_HEAD_DIGITS:]
            if uuid in self._uuids or (head in self._heads and tail.isdecimal() and int(tail) in tokens):
                return uuid
        return None


def _pattern_of_copies(sent: str) -> str:
    """Return what matches an id in Base64 and its copies, in which a token has changed the last seven characters."""
    head = sent.rstrip("=")[:-_CHARACTERS_OF_A_TOKEN]
    fixed = "".join(_MARKS_OF_BASE64.get(character, character) for character in head)
    any_character = "|".join(["[A-Za-z0-9]", *_MARKS_OF_BASE64.values()])
    return f"{fixed}(?:{any_character}){{{_CHARACTERS_OF_A_TOKEN}}}(?:=|%3[Dd]){{0,2}}"


def _readings_as_long(text: str) -> Iterator[str]:
    if _LONG_NUMBER.fullmatch(text):
        data = (int(text) % 2**64).to_bytes(_LONG_BYTES)
        yield from (data.hex(), data[::-1].hex())
    elif len(text) <= _LONG_BYTES:
        yield from (data.hex() for data in _encodings(text) if len(data) == _LONG_BYTES)
    elif _LONG_IN_BASE64.fullmatch(padded := f"{text.removesuffix('=')}="):
        yield base64.urlsafe_b64decode(padded).hex()


def _bytes_of(digits: str) -> bytes:
    return bytes.fromhex(digits.replace("-", ""))


def _encodings(text: str) -> Iterator[bytes]:
    """Yield the bytes from which a text may have been decoded."""
    for encoding in ("latin-1", "utf-8"):
        with suppress(UnicodeEncodeError):
            yield text.encode(encoding)
