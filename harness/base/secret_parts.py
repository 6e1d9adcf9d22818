"""Find the parts of a value that are secrets, by the names that they have.

    in_url("jdbc:postgresql://db/shop?user=me&password=hush")     "jdbc:postgresql://db/shop?user=me&password=***"
    in_data({"DB_PASSWORD": "hush", "DB_USER": "me"})             {"DB_PASSWORD": "***", "DB_USER": "me"}
    in_data(["sink", "--token", "hush", "-Dapi.key=hush"])        ["sink", "--token", "***", "-Dapi.key=***"]

Each function puts `hide(secret)` in the place of each secret. What only points to one stays: `{env:NAME}`, `{secret}`,
`${NAME}`, and the value of a name such as `PASSWORD_FILE`. A secret under a name that says nothing is not found.
"""

import re
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

HIDDEN = "***"
Hide = Callable[[str], str]
JWT = re.compile(r"eyJ[\w-]{5,4000}+\.[\w-]++\.[\w-]*")

# These three see a name in lower case, with a space between its words: `SecretAccessKey` is "secret access key".
_SECRET_ENDING = re.compile(
    r"(?:pwd|token|credentials?|authorization|jaas config|user info|\b(?:pass|pw|sig|signature)|key pem|keystore key"
    r"|(?:api|private|pvt|account|shared access|signing|encryption|master|license|jwt|hmac|service role) ?key"
    r"|requirepass|masterauth)"
    r"(?: ?(?:base64|b64|pem|json|\d+))?$"
)
_SECRET_WORD = re.compile(r"password|passwd|pass ?phrase|secret")
_ABOUT_A_SECRET = re.compile(
    r"(?:file|path|dir|location|name|arn|type|class|provider|encoding|encryption|\b(?:id|url|uri|endpoint|ms|s|topic))$"
)
_RANDOM = re.compile(r"(?=.*\d)(?=.*[A-Za-z])[\w+=-][\w+/=-]{19,}")  # what tells a key from the name of a field
_RANDOM_PART = re.compile(r"(?:^|[.:])(?=[\w+/-]{0,99}\d)[A-Za-z0-9+/]{20,}")  # as in SG.… and base64:…
# REDIS_AUTH holds a password, while SSL_CLIENT_AUTH and USE_AUTH choose how to ask for one.
_AUTH = re.compile(r"(?<!\bclient )(?<!\buse )\bauth$")
_WAY_OF_AUTH = re.compile(
    r"(?i)|[01]|yes|no|on|off|true|false|none|any|(?:en|dis)abled?|required?|requested|optional|anonymous|trust|peer"
    r"|ident|md5|password|plain|login|basic|bearer|digest|token|jwt|oauth2?|oidc|sasl.*|scram.*|ldap|kerberos|gssapi"
    r"|iam|m?tls|ssl|cert|(?:https?://|\.?/).*"
)
_CREDENTIAL_KEY = re.compile(r"(?i)(?:access|auth|app|client|subscription)[_-]?key$")
_DEDUPLICATION = re.compile(r"(?i)idempoten|dedup")
_VARIABLE = re.compile(r"\{env:\w+\}|\{secret\}|\{s3_secret_key\}|\$\{[^{}]+\}")
_REFERENCE = re.compile(rf"{_VARIABLE.pattern}|true|false")
_PLACEHOLDER = re.compile(r"\{[a-z]\w*(?::[\w.-]+)?\}")
_OF_A_SHELL = re.compile(r"\$[A-Z_]+|\$\(.*")

# A quote as shlex.join writes it, an escape of JSON, or a quote that does not close the text.
_QUOTED = r"""'"'"'|\\.|'(?![.,:)\]}]*(?:\s|$))"""
# In a URL by itself a password may have any character, but behind a port an @ is a part of the path or the query.
_USER_OF_URL = re.compile(
    r"(://[^/:\[]*:)([^/]+|(?!\d+/)(?:(?!://|[?&;]\w+=).)+)(?=@)"
    r"|(^jdbc:oracle:\w+:\w+/)(.+)(?=@)|(^\w+:)(?!//)([^\s@:]+)(?=@(?:tcp\(|(?!sha256)[\w.-]+:\d))",
    re.DOTALL,
)
_USER_IN_TEXT = re.compile(rf"""(://[^/\s:"]*:|jdbc:oracle:\w+:\w+/)((?:{_QUOTED}|[^/\s"'\\])+)(?=@)""")
_PARAMETER = re.compile(r"(?P<after>[?&;])(?P<name>[\w.-]+)=")
_OF_URL = {";": re.compile(r"\{(?:[^}]|\}\})*\}(?=;|$)|[^&;]+"), "": re.compile(r"(?:(?!\s+--?\w)[^&])+")}
_OF_TEXT = {
    ";": re.compile(rf"""(?:{_QUOTED}|[^&;\s"'\\])+"""),
    "": re.compile(rf"""(?:{_QUOTED}|(?![;,]\s)[^&\s"'\\])+"""),
}
# name=, "name": and name: of properties, JSON and headers, and --name before its value
_SETTING = re.compile(
    r"""(?<![\w.?&-])(?P<name>[\w.-]+)(?:[ \t]*=[ \t]*|["'][ \t]*[:=][ \t]*|:[ \t]+)(?P<quote>["']?)"""
    r"""|(?<!\S)(?P<flag>--?\w[\w.-]*)[ \t]+(?!-)(?P<flag_quote>["']?)"""
)
_OF_SETTING = {
    '"': re.compile(r'(?:\\.|[^"\\])+'),
    "'": re.compile(r"[^']+"),
    "": re.compile(r"(?:(?!\s+-|[\s;,&]\s?[\w.-]+=).)+"),  # up to the next option or setting, since it may have spaces
}


def hidden(_: str) -> str:
    """Return what stands in the place of any secret."""
    return HIDDEN


def is_secret(name: str, value: str = "") -> bool:
    """Return whether a variable, an option, a parameter or a key of this name holds a secret."""
    words = " ".join(re.split(r"[\W_]+|(?<=[a-z])(?=[A-Z])", name[-200:])).lower().strip()
    if words.endswith("key") and (value == HIDDEN or _RANDOM.fullmatch(value) or _has_random_part(value)):
        return True
    if _AUTH.search(words) and not _WAY_OF_AUTH.fullmatch(value):
        return True
    return bool(_SECRET_ENDING.search(words) or (_SECRET_WORD.search(words) and not _ABOUT_A_SECRET.search(words)))


def is_secret_field(name: str, value: str) -> bool:
    """Return whether a field of a body holds a secret. There, a random value under `key` or `order_key` is an id."""
    return is_secret_parameter(name, value if _CREDENTIAL_KEY.search(name[-200:]) else "")


def is_secret_parameter(name: str, value: str) -> bool:
    """Return whether a header or a parameter of a request holds a secret. An idempotency key is none."""
    return is_secret(name, value) and not _DEDUPLICATION.search(name)


def in_url(url: str, hide: Hide = hidden) -> str:
    """Replace the secrets of a value that is a URL, or ends with one."""
    return _in_parameters(_in_users(url, _USER_OF_URL, hide), _OF_URL, hide)


def in_text(text: str, hide: Hide = hidden) -> str:
    """Replace the secrets of the URLs in a message. A space ends a URL here, and quotes around it stay."""
    return _in_parameters(_in_users(text, _USER_IN_TEXT, hide), _OF_TEXT, hide)


def in_value(value: str, hide: Hide = hidden) -> str:
    """Replace the secrets of an argument or of a variable's value, which may be a command line, JSON or properties."""

    def secret(found: re.Match[str]) -> re.Match[str] | None:
        name, quote = found["name"] or found["flag"], found["quote"] or found["flag_quote"] or ""
        given = _OF_SETTING[quote].match(found.string, found.end())
        return given if given and is_secret(name, given[0]) and not _points(given[0]) else None

    around = partial(_around_placeholders, hide)
    return _replaced(in_url(value, around), _SETTING, secret, around)


def in_data(data: Any, hide: Hide = hidden, name: str = "") -> Any:
    """Replace the secrets of tables and lists, in which an option names the item after it. `name` is that of `data`."""
    if isinstance(data, Mapping):
        return {key: in_data(each, hide, str(key)) for key, each in data.items()}
    if isinstance(data, list | tuple):
        names = [_option(before, each) or name for before, each in zip(["", *data], data, strict=False)]
        return [in_data(each, hide, named) for named, each in zip(names, data, strict=True)]
    if not isinstance(data, str):
        return data
    whole = is_secret(name, data) and not _points(data) and not _VARIABLE.search(data)
    return _around_placeholders(hide, data) if whole else in_value(data, hide)


def _has_random_part(value: str) -> bool:
    return " " not in value and "://" not in value and not value.startswith("/") and bool(_RANDOM_PART.search(value))


def _option(before: object, word: object) -> str:
    named = isinstance(before, str) and re.fullmatch(r"--?\w[\w.-]*", before) and not str(word).startswith("--")
    return str(before) if named else ""


def _points(value: str) -> bool:
    """Return whether a value only says where its secret is, as `Bearer {env:TOKEN}` does."""
    first = re.sub(r"(?i)^(?:basic|bearer) ", "", value).split()[:1]
    return not first or any(each.fullmatch(first[0]) for each in (_REFERENCE, _PLACEHOLDER, _OF_A_SHELL))


def _around_placeholders(hide: Hide, secret: str) -> str:
    """Placeholders stay, since they tell which topics and servers an application uses."""
    parts = re.split(rf"(\s*{_PLACEHOLDER.pattern}\s*)", secret)
    if len(parts) == 1:
        return hide(secret)
    return "".join(
        each if index % 2 or not re.search(r"[\w*]", each) else hide(each) for index, each in enumerate(parts)
    )


def _in_users(text: str, pattern: re.Pattern[str], hide: Hide) -> str:
    def replaced(found: re.Match[str]) -> str:
        before, password = filter(None, found.groups())
        return found[0] if _REFERENCE.fullmatch(password) else before + hide(password)

    return pattern.sub(replaced, text)


def _in_parameters(text: str, values: Mapping[str, re.Pattern[str]], hide: Hide) -> str:
    def secret(found: re.Match[str]) -> re.Match[str] | None:
        given = values.get(found["after"], values[""]).match(text, found.end())
        if not given or _REFERENCE.fullmatch(re.split(r"[\s;]", given[0])[0].strip("\"'")):
            return None
        return given if is_secret(found["name"], given[0]) else None

    return _replaced(text, _PARAMETER, secret, hide)


def _replaced(
    text: str, names: re.Pattern[str], secret: Callable[[re.Match[str]], re.Match[str] | None], hide: Hide
) -> str:
    parts, done = [], 0
    for found in names.finditer(text):
        if found.start() >= done and (given := secret(found)):
            parts += [text[done : given.start()], hide(given[0])]
            done = given.end()
    return "".join([*parts, text[done:]])
