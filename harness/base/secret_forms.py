"""The forms in which a program may pass a secret on, and the patterns that find them and nothing else.

    forms("Basic YW5uOnAmc3M=")     itself, "YW5uOnAmc3M=", "ann:p&ss", "p&ss", "p%26ss", "cCZzcw==" and others

A *distinctive* form cannot occur by chance, so it is found anywhere. Any other is found only as a word of its own:
`1234` is not in `user-400001234`, in `12.1234` or in a UUID, and `test` is not in `test-17` or in `test@example.com`.
"""

import base64
import json
import re
from collections.abc import Callable, Iterable, Iterator
from urllib.parse import quote, quote_plus, unquote, unquote_plus

from onceproof.harness.base import secret_parts

_MIXED_MIN = 8  # of a text with letters and other characters
_LETTERS_MIN = 16  # a shorter run of letters may be a word
_DIGITS_MIN = 10  # a shorter number may be an id or an amount
_ENCODED_MIN = 4  # the Base64 of a shorter text occurs by chance
_NUMBER = re.compile(r"[\d.,:/+-]+")
_AUTHORIZATION = re.compile(r"(?i)(basic|bearer|token|api-?key|jwt|oauth) +(\S+)")
_COOKIE = re.compile(r"(?:^|; ?)([\w.-]+)=([^;\s]+)")
_SESSION = re.compile(r"(?i)sess|sid$|auth|jwt|[cx]srf")
_ESCAPE_OF_A_URL = re.compile(r"%[0-9A-F]{2}")
# A word also begins after an escape, after a colour of a terminal, and after the -p of mysql or the -a of redis-cli.
_WORD_BEGINS = (
    r"(?:(?<!\w)(?<!\w[-.@])|(?<=\\[nrt])|(?<=%3[AD])|(?<=%2[02])"
    r"|(?<=[\[;]\dm)|(?<=[\[;]\d\dm)|(?<=\s-[pa]))"
)
_WORD_ENDS = r"(?!\w|[-.]\w)"


def forms(secret: str) -> set[str]:
    """Return a secret and its secret parts, each as it is and as a URL, JSON and Base64 spell it."""
    plain = {decoded for part in _parts(secret) for decoded in (part, unquote(part), unquote_plus(part))}
    spellings = {spelling for text in plain for spelling in (text, *_escaped(text), *_in_base64(text))}
    return {spelling for spelling in spellings if spelling.strip("* \t\r\n")}


def is_number(form: str) -> bool:
    """Return whether a text could be a numeric id, an amount or a time."""
    return _NUMBER.fullmatch(form) is not None


def is_distinctive(form: str) -> bool:
    """Return whether a text is too unusual to be a part of other data."""
    if is_number(form):
        return sum(map(str.isdecimal, form)) >= _DIGITS_MIN
    return len(form) >= (_LETTERS_MIN if form.isalpha() else _MIXED_MIN)


def replace(secret_forms: Iterable[str], replacement: Callable[[re.Match[str]], str], text: str) -> str:
    """Return a text with a replacement for each of these forms. Of two that begin together, the longer one counts."""
    present = [form for form in secret_forms if form in text]  # speed
    if not present:
        return text
    present.sort(key=lambda form: (-len(form), form))
    return re.sub("|".join(map(_pattern, present)), replacement, text)


def occurs(form: str, text: str) -> bool:
    """Return whether `replace` would find a form in a text."""
    return form in text and re.search(_pattern(form), text) is not None


def basic_credentials(encoded: str) -> str:
    """Return the `user:password` that a text spells in Base64, or an empty string."""
    try:
        credentials = base64.b64decode(encoded + "=" * (-len(encoded) % 4), validate=True).decode()
    except ValueError:
        return ""
    return credentials if ":" in credentials else ""


def _pattern(form: str) -> str:
    text = re.escape(form)
    if not is_distinctive(form):
        # Before an @ stands the name of a mail address, unless it is the password or the token of a URL.
        return rf"{_WORD_BEGINS}{text}{_WORD_ENDS}(?!@\w)|(?<=[:/]){text}(?=@)"
    return rf"(?<!\d){text}(?!\d)" if is_number(form) else text


def _parts(secret: str) -> Iterator[str]:
    """Yield a secret, and what a program may take out of it: a token, a password, or the cookie of a session."""
    yield secret
    if authorization := _AUTHORIZATION.fullmatch(secret):
        scheme, token = authorization.groups()
        yield token
        if scheme.lower() == "basic" and (credentials := basic_credentials(token)):
            user, _, password = credentials.partition(":")
            yield credentials
            yield password or user
    elif is_distinctive(last_word := secret.rpartition(" ")[2]) and secret.count(" ") == 1:
        yield last_word
    for name, value in _COOKIE.findall(secret):
        if value.strip("=") and (_SESSION.search(name) or secret_parts.is_secret(name, value)):
            yield value


def _escaped(text: str) -> Iterator[str]:
    data = text.encode(errors="surrogateescape")
    for in_url in (quote(data, safe=""), quote(data), quote(data, safe="%/?&=@:,;+*!$'()[]"), quote_plus(data)):
        yield in_url
        yield _ESCAPE_OF_A_URL.sub(lambda escape: escape[0].lower(), in_url)
    for in_json in (json.dumps(text)[1:-1], json.dumps(text, ensure_ascii=False)[1:-1]):
        yield in_json
        yield in_json.replace("/", "\\/")  # PHP
        yield re.sub("[<>&]", lambda mark: f"\\u{ord(mark[0]):04x}", in_json)  # Go
    yield repr(text)[1:-1]


def _in_base64(text: str) -> Iterator[str]:
    """Yield the Base64 of a text alone, and the characters that it decides in that of a longer text."""
    data = text.encode(errors="surrogateescape")
    if len(data) < _ENCODED_MIN:
        return
    for encode in (base64.b64encode, base64.urlsafe_b64encode):
        alone = encode(data).decode()
        yield alone
        yield alone.rstrip("=")
        if is_distinctive(text):
            for bytes_before, first in enumerate((0, 2, 3)):
                last = (bytes_before + len(data)) * 4 // 3
                yield encode(bytes(bytes_before) + data).decode()[first:last]
