"""Fills the placeholders in an application's command, environment and configuration files.

    {bootstrap}  {topic:orders.v2}      a placeholder
    {{bootstrap}}                       the text {bootstrap}
    ${HOME}  ${path}  {"port": 0}       text: a variable that is no placeholder, and any other braces

An unknown word in braces, such as `{bootstrp}`, is a mistake and no text.
"""

import re
from collections.abc import Container, Iterator, Mapping

_NAME = r"[a-z]\w*(?::[\w.-]+)?"
_BRACES = re.compile(rf"\{{(?P<text>\{{{_NAME}\}})\}}|(?P<dollar>\$?)\{{(?P<name>{_NAME})\}}", re.ASCII)


def placeholders(text: str) -> Iterator[str]:
    """Yield the names in braces that are placeholders if they are known."""
    return (found["name"] for found in _BRACES.finditer(text) if found["name"])


def variables(text: str) -> list[str]:
    """Return the placeholders that read the environment, such as `env:TOKEN`. Kafka's `${env:TOKEN}` is none."""
    names = (found["name"] for found in _BRACES.finditer(text) if found["name"] and not found["dollar"])
    return [name for name in names if re.fullmatch(r"env:[A-Za-z_]\w*", name)]


def unknown(text: str, known: Container[str]) -> str:
    """Return the first placeholder that is not known; empty if there is none."""
    names = (found["name"] for found in _BRACES.finditer(text) if found["name"] and not found["dollar"])
    return next((name for name in names if name not in known), "")


def fill(text: str, values: Mapping[str, str]) -> str:
    """Return a text with these values in the place of their placeholders. A value is not looked at again."""

    def filled(found: re.Match[str]) -> str:
        if found["text"]:
            return found["text"]
        if found[0].startswith("${env:"):
            return found[0]
        return found["dollar"] + values[found["name"]] if found["name"] in values else found[0]

    return _BRACES.sub(filled, text)


def escaped(text: str, known: Container[str]) -> str:
    """Return a text in which each word in braces that is not known stands for itself."""

    def own(found: re.Match[str]) -> str:
        return f"{{{found[0]}}}" if found["name"] and not found["dollar"] and found["name"] not in known else found[0]

    return _BRACES.sub(own, text)
