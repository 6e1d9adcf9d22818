"""Prints what the code in the working folder offers to programs, as JSON. `freeze.py` runs it in a release's tree.

options    the flags of each command and subcommand, and of the pytest plugin
fixtures   the fixtures of the pytest plugin
keys       the keys of a scenario, of each fault and of a reconciliation's file
json       the keys of what commands write with --json, with their types and their fixed values
plans      the plan of each scenario
names      the functions, classes and methods that docs/reference/python-api.md offers, with their parameters
constants  the other names that it offers
members    what it names of each class, inherited members and fields too
arguments  the parameters with which each class is constructed

The archives up to f8fcbb4 have every public name of every module, since those releases called none internal.
"""

import argparse
import inspect
import json
import pkgutil
import re
import typing
from pathlib import Path

import pydantic

import onceproof
from onceproof import pytest_plugin
from onceproof.cli.parser import parser
from onceproof.harness.model import registry
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import reconciliation, scenario
from onceproof.tools import reference


def options(parent=None, prefix=""):
    for action in (parent or parser())._actions:
        if isinstance(action, argparse._SubParsersAction):
            for name, each in action.choices.items():
                yield prefix + name, sorted(each._option_string_actions)
                yield from options(each, f"{prefix}{name} ")


def pytest_options():
    class Parser(list):
        def getgroup(self, *_):
            return self

        def addoption(self, name, **_):
            self.append(name)

    pytest_plugin.pytest_addoption(found := Parser())
    return sorted(found)


def fixtures():
    kind = type(pytest_plugin.chaos)
    return sorted(name for name, each in vars(pytest_plugin).items() if type(each) is kind and name[0] != "_")


def keys():
    def of_type(kind, prefix, above):
        if inspect.isclass(kind) and issubclass(kind, pydantic.BaseModel) and kind not in above:
            for name, field in kind.model_fields.items():
                yield prefix + (field.alias or name)
                yield from of_type(field.annotation, f"{prefix}{field.alias or name}.", (*above, kind))
        for each in typing.get_args(kind):
            yield from of_type(each, prefix, above)

    tables = {"": scenario.Scenario, "reconcile: ": reconciliation._File}
    tables |= {f"fault {name}: ": registry.fault(name).params for name in registry.names("fault")}
    return sorted({key for prefix, kind in tables.items() for key in of_type(kind, prefix, ())})


def json_keys():
    def of_schema(schema, path, defined):
        if "$ref" in schema:
            schema = defined[schema["$ref"].rpartition("/")[2]]
        if "type" in schema:
            yield f"{path}: {schema['type']}"
        yield from (f"{path} = {each}" for each in schema.get("enum", ()))
        parts = [(f".{name}", each) for name, each in schema.get("properties", {}).items()]
        parts += [("[]", schema.get("items")), (".*", schema.get("additionalProperties"))]
        for step, each in (*parts, *(("", each) for each in schema.get("anyOf", ()))):
            if isinstance(each, dict):
                yield from of_schema(each, path + step, defined)

    found = set()
    for heading, document in reference._DOCUMENTS.items():
        if command := re.match(r"`([^`]+)`", heading):
            schema = pydantic.TypeAdapter(document).json_schema()
            found.update(of_schema(schema, f"{command[1]} $", schema.get("$defs", {})))
    return sorted(found)


def code_of_the_manual():
    """Return what the page of the Python API has as code, with the examples that it includes."""
    page = Path("docs/reference/python-api.md").read_text()
    included = (Path("docs", name).read_text() for name in re.findall(r'--8<-- "(.+)"', page))
    return "\n".join([*(each for _, each in re.findall(r"(`+)(.+?)\1", page, re.DOTALL)), *included])


def offered(code):
    """Yield the names of the package, and those that the page gives with their module."""
    yield from (f"onceproof:{name}" for name in onceproof.__all__)
    for path in sorted(set(re.findall(r"\bonceproof(?:\.\w+){2,}", code))):
        if inspect.ismodule(found := pkgutil.resolve_name(path)):
            own = (name for name, each in vars(found).items() if getattr(each, "__module__", None) == path)
            yield from (f"{path}:{name}" for name in own if re.search(rf"\b{name}\b", code))
        else:
            yield ":".join(path.rsplit(".", 1))


def members(kind):
    own = (each for each in kind.__mro__ if each.__module__.startswith("onceproof"))
    names = {name for each in own for name in (*vars(each), *inspect.get_annotations(each))}
    return sorted(name for name in names if not name.startswith(("_", "model_")))


def arguments(kind):
    try:
        return list(inspect.signature(kind).parameters)
    except ValueError:  # a subclass of a built-in type
        return []


def surface():
    code = code_of_the_manual()
    words, found = set(re.findall(r"\w+", code)), {name: pkgutil.resolve_name(name) for name in offered(code)}
    classes = {name: each for name, each in found.items() if inspect.isclass(each)}
    named = {name: [each for each in members(kind) if each in words] for name, kind in classes.items()}
    methods = {f"{name}.{each}": getattr(kind, each, None) for name, kind in classes.items() for each in named[name]}
    functions = {name: arguments(each) for name, each in (found | methods).items() if inspect.isfunction(each)}
    files = sorted(Path("scenarios").rglob("*.toml"))
    return {
        "options": dict(options()),
        "pytest_options": pytest_options(),
        "fixtures": fixtures(),
        "keys": keys(),
        "json": json_keys(),
        "plans": {path.stem: plan.make(scenario.load(path), 7).to_json() for path in files},
        "names": {name: [] for name in classes} | functions,
        "constants": [name for name in found if name not in classes | functions],
        "members": named,
        "arguments": {name: arguments(kind) for name, kind in classes.items()},
    }


if __name__ == "__main__":
    print(json.dumps(surface(), indent=1))  # noqa: T201
