"""Say what to write where a file is not TOML. No value of the file is repeated, since it may be a secret.

records = 10,000        write a number without commas or spaces, as in 10_000
"""

import re

_PLACE = re.compile(r"\(at line (\d+), column (\d+)\)")
_STRINGS = re.compile(r""""(?:[^"\\]|\\.)*"|'[^']*'|(#.*)""")
_VALUE = r"[=\[,]\s*"
_END = r"\s*(?:$|[,\]}])"
# What a line looks like without its strings and its comment. The first pattern that matches decides.
_SLIPS = (
    ("[\u201c\u201d\u201e\u2018\u2019\u00ab\u00bb]", 'write straight quotes (") instead of typographic ones'),
    ("[\u00a0\u2000-\u200b\u202f\u3000\ufeff]", "write ordinary spaces: this line has a non-breaking or invisible one"),
    (r"^\s*(```|~~~)", "remove the Markdown fence lines around the file's text"),
    (r"^\s*(//|;|--)", "write # before a comment"),
    (r"^\s*[\w.-]+\s*:(\s|$)", "write = between a key and its value"),
    (rf"(?i){_VALUE}(?!(?-i:true|false){_END})(true|false|yes|no|on|off){_END}", "write true or false, in lower case"),
    (rf"(?i){_VALUE}(none|null|nil)?\s*$(?<![\[,])", "write a value, or leave the key out"),
    (rf"=\s*[1-9]\d{{0,2}}([, ]\d{{3}})+(?![\d,]){_END}", "write a number without commas or spaces, as in 10_000"),
    (rf"=\s*\d+,\d+{_END}", "write a decimal point, as in 0.5"),
    (r"_s\s*=\s*[\d.]+\s*(ms|s|sec|m|min|h)\b", "write the number of seconds without a unit, as in 30"),
    (r"_ms\s*=\s*[\d.]+\s*(ms|s|sec|m|min|h)\b", "write the number of milliseconds without a unit, as in 30_000"),
    (r"=\s*\d+(ms|s|m|h|d)\s*$", 'write a duration in quotes, as in "30s"'),
    (r"\x00\s+\x00", "write a comma between the items of a list"),
    (r"[\"']", "write the quote that closes the text"),
    (
        rf"{_VALUE}(?!(true|false){_END})([A-Za-z/$.]|\{{\w+(:[\w.-]+)?\}}|\d+\.\.?\d+\.|\d+\.\.)",
        "write text in quotes",
    ),
)
_OF_MESSAGES = (
    ("Unescaped '\\'", "write a text with a backslash in single quotes, as in 'log: \\d+'"),
    ("Invalid hex value", "write a text with a backslash in single quotes, as in 'log: \\d+'"),
    ("Cannot overwrite a value", "write each key once"),
    ("Cannot declare", "write each table once, with all of its keys"),
)


def remedy(text: str, error: ValueError) -> str:
    """Return `; write …` for an error of tomllib in a text; empty if the slip is not a known one."""
    said, lines = str(error), text.split("\n")
    if known := next((says for begins, says in _OF_MESSAGES if said.startswith(begins)), ""):
        return f"; {known}"
    place = _PLACE.search(said)
    line = lines[min(int(place[1]), len(lines)) - 1] if place else text.rstrip().rpartition("\n")[2]
    bare = _STRINGS.sub(lambda found: "" if found[1] else "\0", line[:2_000]).rstrip(" \t")
    return next((f"; {says}" for pattern, says in _SLIPS if re.search(pattern, bare)), "")
