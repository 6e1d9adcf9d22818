"""Reads a user's `client.properties`, and refuses one that Kafka's client would take for less than it says.

Kafka's client ignores a key that it does not know, and its default protocol is PLAINTEXT. So with the line
`kafka.security.protocol=SSL` it connects without TLS, and reports nothing. Messages name a line and never quote it:
even a key may be the second half of a password.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import jpype

from onceproof.harness.base import encodings, files
from onceproof.harness.base.connection import PROTOCOLS
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.redaction import Redaction
from onceproof.harness.cluster.admin_api.admin import start_jvm

PROTOCOL, PROVIDERS, JAAS = "security.protocol", "config.providers", "sasl.jaas.config"
# The file may be that of an application. What makes its clients members of groups, or changes what they read, stays
# out.
OF_BROKERS = ("security.", "ssl.", "sasl.", PROVIDERS, "client.dns.lookup", "socket.connection.setup.")
OF_REGISTRY = ("schema.registry.", "basic.auth.", "bearer.auth.")
_BYTES_MAX = 1 << 20
_LOGICAL_LINE = re.compile(r"(?:\\.|[^\\\n])*\\?\n?", re.DOTALL)
_TLS = r"(?:sasl\W?_?)?(?:ssl|tls)"
# Anywhere in a line, so also in JSON, in a shell's `export`, and behind a line that was continued by mistake.
_TLS_PROTOCOL = re.compile(rf"security[\W_]*protocol\W+{_TLS}|servers\W+{_TLS}://", re.IGNORECASE)
_TLS_VALUE = re.compile(rf"\W*{_TLS}\W*(?:#.*)?", re.IGNORECASE | re.DOTALL)
_SECURITY_WORDS = {"security", "ssl", "tls", "sasl"}
_WORD = re.compile("[A-Z]?[a-z]+|[A-Z]+(?![a-z])")
_MAY_HOLD_SECRETS = ("password", "passphrase", "secret", "token", ".config", ".key", ".info", ".url")
_SECRET_SETTING = re.compile(
    r"(password|passphrase|secret|token)\s*=|\.(password|secret|jaas\.config|user\.info)[\s:=]"
)
_VARIABLE = re.compile(r"\$\{[^}]*\}")


@dataclass(frozen=True, kw_only=True)
class Entry:
    """A setting, and the number of the line in which it begins."""

    line: int
    name: str = field(repr=False)
    value: str = field(repr=False)


def read(path: Path) -> list[Entry]:
    """Return the entries of a properties file as Java reads them, also those that a later one replaces.

    Raises BadInput.
    """
    try:
        if files.regular(path) > _BYTES_MAX:
            raise BadInput(f"{path}: the file is too large; allowed: a properties file of at most {_BYTES_MAX} bytes")
        text = _decoded(path.read_bytes())
    except (OSError, ValueError) as error:
        raise BadInput(f"{path}: cannot be read: {getattr(error, 'strerror', None) or error}") from None
    entries = list(_entries(text, path))
    for each in entries:
        quotable = each.name.startswith((*OF_BROKERS, *OF_REGISTRY)) and not each.name.endswith(_MAY_HOLD_SECRETS)
        if quotable and _SECRET_SETTING.search(_VARIABLE.sub("", each.value)):
            allowed = "one setting on each line, with a backslash at the end only to continue the line"
            raise BadInput(
                f"{path}: line {each.line}: its value contains another setting, as if two lines had been joined; "
                f"allowed: {allowed}"
            )
    return entries


def _decoded(data: bytes) -> str:
    """Kafka's tools read ISO 8859-1, and would take a byte order mark for a part of the first key."""
    marked = encodings.detected(data[: encodings.HEAD_BYTES]) != "utf-8"
    text = encodings.decoded(data) if marked else re.sub("\r\n?", "\n", data.decode("latin-1"))
    if "\0" in text:
        raise ValueError("it has null bytes, as a key store does; allowed: a properties file, which is text")
    return text


def _entries(text: str, path: Path) -> Iterator[Entry]:
    start_jvm()
    line = 1
    for logical in _LOGICAL_LINE.findall(text):
        found = jpype.java.util.Properties()
        try:
            found.load(jpype.java.io.StringReader(logical))
        except jpype.JException:
            allowed = r"\u with four hexadecimal digits, and \\ for a backslash"
            raise BadInput(
                f"{path}: line {line}: not a properties file: a backslash begins an invalid escape; allowed: {allowed}"
            ) from None
        for name in found.stringPropertyNames():
            yield Entry(line=line, name=str(name), value=str(found.getProperty(name)).strip())
        line += logical.count("\n")


def check_protocol(entries: Sequence[Entry], protocol: str | None, path: Path) -> None:
    """Raise BadInput if the entries ask for more security than this `security.protocol` gives, or if it is none.

    Settings of TLS or SASL are left unused only by a file that names its protocol.
    """
    allowed = f"{', '.join(PROTOCOLS[:-1])} or {PROTOCOLS[-1]}"
    if protocol is not None and protocol.upper() not in PROTOCOLS:
        line = max(each.line for each in entries if each.name == PROTOCOL)
        raise BadInput(f"{path}: line {line}: {PROTOCOL}: allowed: {allowed}, without quotes or a comment")
    if (protocol or "").upper().endswith("SSL"):
        return
    remedy = f"one line {PROTOCOL}=…, spelt exactly like this and without a prefix, with {allowed}"
    seen = f"{PROTOCOL} is {protocol.upper()}" if protocol else f"Kafka's client finds no {PROTOCOL}"
    for what, asking in (("asks for TLS", _asks_for_tls), ("is about TLS or SASL", _is_about_security)):
        if (entry := next(filter(asking, entries), None)) and (asking is _asks_for_tls or protocol is None):
            raise BadInput(f"{path}: line {entry.line} {what}, but {seen}, which means no TLS; allowed: {remedy}")


def _asks_for_tls(entry: Entry) -> bool:
    named = _TLS_VALUE.fullmatch(entry.value) and not entry.name.endswith(("ssl.protocol", "ssl.enabled.protocols"))
    return bool(named or _TLS_PROTOCOL.search(f"{entry.name}={entry.value}"))


def _is_about_security(entry: Entry) -> bool:
    words = {each.lower() for each in _WORD.findall(entry.name)}
    return bool(words & _SECURITY_WORDS) and "registry" not in words


def login_options(jaas: str) -> dict[str, str]:
    """Return the options of the login module in a `sasl.jaas.config`. Raises BadInput."""
    common = jpype.JPackage("org.apache.kafka.common")
    config = jpype.java.util.HashMap({JAAS: common.config.types.Password(jaas)})
    try:
        options = common.security.JaasContext.loadClientContext(config).configurationEntries()[0].getOptions()
    except jpype.JException:  # its message quotes the word at which it stopped
        form = 'a login module with options, as in `… required username="…" password="…";`'
        escapes = r'a quote in a value is \\" and a backslash is \\\\'
        raise BadInput(f"{JAAS}: cannot be parsed; allowed: {form}, where {escapes}") from None
    return {str(name): str(value) for name, value in options.items()}


def redaction(*settings: Mapping[str, str]) -> Redaction:
    """Return what hides the values of a file's settings in messages, but for the paths and types of its stores."""
    return Redaction(*({k: v for k, v in each.items() if not k.endswith((".location", ".type"))} for each in settings))
