r"""Show settings of Kafka's clients and brokers, and texts that may quote them, without secrets.

    shown({"linger.ms": 5, "sasl.password": "hush"})             {"linger.ms": 5, "sasl.password": "***"}
    Redaction({"sasl.password": "hush"}).text("refused: hush")   "refused: ***"

Names are always shown. A value is shown only if `harmless-settings.txt` lists its name: the settings of Kafka 3.9 and
4.3 and of librdkafka 2.16 whose values are numbers, switches or one of a fixed set of words, and a few others that were
chosen by hand, such as `client.id`. Any other value may be a secret, also that of a setting that nobody knows.

The secrets of URLs, commands and variables are found by their names (`secret_parts.py`).
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache
from pathlib import Path
from urllib.parse import unquote_plus

from onceproof.harness.base import secret_forms, secret_parts
from onceproof.harness.base.secret_parts import HIDDEN as HIDDEN
from onceproof.harness.base.secret_parts import Hide

_LIST = Path(__file__).with_name("harmless-settings.txt")
_SHORT = 4  # a shorter word of a secret is no secret by itself
_LINE = 8  # a line of a value, such as one of a key in PEM format, is replaced from this length on
# username="me" password="hush" of a JAAS configuration, and user:hush@ of an address
_PARTS = re.compile(r"""=\s*"([^"]+)"|=\s*'([^']+)'|=\s*((?!true|false)[^\s;,"']{4,})|://[^/\s:@]*:([^/\s@]+)@""")
# A parser that fails quotes the word at which it stopped, so each word of these settings is hidden by itself.
_PARSED = ("jaas.config", "oauthbearer.config")
_WORD = re.compile(r"\w{3,}")
_JAAS_SYNTAX = re.compile(r"^\s*[\w.]+\.\w+\s+required\s|\b(?:username|password|clientId|clientSecret|scope)\s*=")
_JAAS_REFUSAL = r"(?:(?<=for key ')|(?<=control flag ')).*(?=' in JAAS config)"
_NAME_OF_A_NUMBER = re.compile(
    r"""(?i:(?<![a-z])(?<!session.)id|offset|partition"""
    r"""|amount|cents|total|price|balance|count|quantity)["']?[:= ] ?["']?\Z"""
)
_NAME_CHARACTERS_MAX = 30

Value = str | int | float | bool


@cache
def harmless() -> frozenset[str]:
    """Return the names of the settings whose values are shown."""
    return frozenset(_LIST.read_text(encoding="utf-8").split())


def shown(settings: Mapping[str, Value]) -> dict[str, Value]:
    """Return settings with each value that may be a secret replaced by `***`."""
    return {name: value if name in harmless() else HIDDEN for name, value in settings.items()}


def without_password(value: str) -> str:
    """Return an argument or a value with `***` for each secret of its URL, unless that is `{env:NAME}`."""
    return secret_parts.in_url(value)


def without_passwords(text: str) -> str:
    """Return a text in whose URLs each password is replaced by `***`. Quotes around a URL stay, and `{env:NAME}`.

    A space ends a URL here. Where the URL is at hand by itself, use `without_password`.
    """
    return secret_parts.in_text(text)


def data_without_passwords(data: object) -> object:
    """Return tables and lists with `***` for each secret that a name or a URL gives away."""
    return secret_parts.in_data(data)


def without_credentials(text: str) -> str:
    """Return what a program that downloads has said, with `***` for each URL's user too, which may be a token."""
    return secret_parts.in_text(re.sub(r"://(?:[^/\s]*|[^/\s:]*:(?!\d+/)\S*?)@", "://***@", text))


def collected(replace: Callable[[Hide], object]) -> list[str]:
    """Return the secrets that a function would hide, and what a program may make of them before it quotes them."""
    found: list[str] = []

    def keep(secret: str) -> str:
        words = secret.split() or [""]  # `PGPASSWORD=hush psql` and `Bearer hush` are hidden as a whole
        word = words[-1] if words[0].lower() in ("basic", "bearer") else words[0]
        found.extend([secret, unquote_plus(secret), *[word] * (len(word) >= _SHORT)])
        return secret

    replace(keep)
    return [each for each in dict.fromkeys(found) if each != HIDDEN]


def secrets_in(data: object) -> list[str]:
    """Return what `data_without_passwords` hides, for a `Redaction`."""
    return collected(lambda hide: secret_parts.in_data(data, hide))


class Redaction:
    """Replaces the hidden values of some settings in texts, such as messages of a client that quote them.

    A value is replaced in each of its `secret_forms`, and so are its lines, the values inside it, and the words of a
    JAAS configuration. `secrets` are further values, which have no names.
    """

    def __init__(self, *settings: Mapping[str, Value], secrets: Iterable[str] = ()) -> None:
        hidden = [
            (name, str(value))
            for each in settings
            for name, value in each.items()
            if name not in harmless() and not isinstance(value, bool)
        ]
        hidden += [("", each) for each in secrets]
        self._forms = {form for _, value in hidden for form in _forms(value)}
        parsed = (_JAAS_SYNTAX.sub(" ", value) for name, value in hidden if name.endswith(_PARSED))
        words = {word for value in parsed for word in _WORD.findall(value)}
        patterns = [_JAAS_REFUSAL] * any(name.endswith("jaas.config") for name, _ in hidden)
        patterns += [rf"(?<!\w){word}(?!\w)" for word in sorted(words)]
        self._of_a_parser = re.compile("|".join(patterns)) if patterns else None

    def text(self, text: str) -> str:
        """Return a text with each hidden value replaced by `***`."""
        text = secret_forms.replace(self._forms, _replacement, text)
        return self._of_a_parser.sub(HIDDEN, text) if self._of_a_parser else text

    def data(self, data: bytes) -> bytes:
        """Return the bytes of a text with each hidden value replaced by `***`; other bytes are not changed."""
        return self.text(data.decode(errors="surrogateescape")).encode(errors="surrogateescape")


def _replacement(found: re.Match[str]) -> str:
    """A short number that a text calls an id or an amount equals a secret only by chance."""
    is_short_number = secret_forms.is_number(found[0]) and not secret_forms.is_distinctive(found[0])
    before = found.string[max(0, found.start() - _NAME_CHARACTERS_MAX) : found.start()]
    return found[0] if is_short_number and _NAME_OF_A_NUMBER.search(before) else HIDDEN


def _forms(value: str) -> Iterator[str]:
    parts = {value, *(part for found in _PARTS.findall(value) for part in found)}
    parts |= {line.strip() for line in value.splitlines() if len(line.strip()) >= _LINE}
    for part in parts - {"", HIDDEN}:
        yield from secret_forms.forms(part)
        yield part.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
