"""Find the variables that a script of JetBrains' HTTP client sets. No script is run.

client.global.set("id", response.body.items[0].id)                  id = {{1.body.items.0.id}}
client.global.set("order", response.headers.valueOf("Location"))    order = {{1.headers.location}}
"""

import re
from dataclasses import dataclass

from onceproof.workloads.request_files.placeholders import reference

STEPS = r"""(?:\.[\w-]+|\[\d+\]|\[["'][\w-]+["']\])*+"""
_SETTER = re.compile(r"""(?:client\.global|request\.variables)\.set\(\s*["']([\w.-]+)["']\s*,\s*""")
_VALUE = re.compile(
    rf"""(?:response\.body(?P<steps>{STEPS})"""
    r"""|response\.headers\.valueOf\(\s*["'](?P<header>[\w-]+)["']\s*\)(?P<last>\.split\(["']/["']\)\.pop\(\))?"""
    r"""|"(?P<double>[^"\\\n]*+)"|'(?P<single>[^'\\\n]*+)'|(?P<number>-?\d++(?:\.\d++)?))\s*+\)"""
)


@dataclass(frozen=True, kw_only=True)
class Script:
    """The value of each variable that a script sets, which is None if the script computes it."""

    variables: dict[str, str | None]
    has_other_statements: bool


def parse(code: str, number: int) -> Script:
    """Return what a script of request `number` sets."""
    code = "\n".join(line for line in code.split("\n") if not line.lstrip().startswith("//"))
    variables: dict[str, str | None] = {}
    others = []
    end = 0
    while setter := _SETTER.search(code, end):
        others.append(code[end : setter.start()])
        value = _VALUE.match(code, setter.end())
        variables[setter[1]] = _value_text(value, number) if value else None
        end = (value or setter).end()
    others.append(code[end:])
    return Script(variables=variables, has_other_statements=bool(re.search(r"[^\s;]", "".join(others))))


def body_reference(number: int, steps: str) -> str:
    """Return the reference to a field of a response, from steps such as `.items[0]['id']`."""
    return reference(number, "body", *re.findall(r"[\w-]+", steps))


def _value_text(value: re.Match[str], number: int) -> str:
    if value["steps"] is not None:
        return body_reference(number, value["steps"])
    if value["header"] and value["last"]:
        return reference(number, "headers", value["header"].lower(), "last")
    if value["header"]:
        return reference(number, "headers", value["header"].lower())
    return value["double"] or value["single"] or value["number"] or ""
