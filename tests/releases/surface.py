"""Prints what the code in the working folder offers to programs, as JSON. `freeze.py` runs it in a release's tree.

options    the flags of each command and subcommand, and of the pytest plugin
fixtures   the fixtures of the pytest plugin
keys       the keys of a scenario, of each fault and of a reconciliation's file
plans      the plan of each scenario
names      the public functions, classes and methods, with their parameters
constants  the other public names that a module assigns
members    what each class has, inherited members too
arguments  the parameters with which each class is constructed
"""

import argparse
import ast
import inspect
import json
import pkgutil
import typing
from pathlib import Path

import pydantic

from onceproof import pytest_plugin
from onceproof.cli.parser import parser
from onceproof.harness.model import plan, reconciliation, registry, scenario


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


def modules():
    for folder in ("onceproof", "harness", "faults", "workloads", "verifiers"):
        for path in sorted(Path(folder).rglob("*.py")):
            module = ".".join(path.with_suffix("").parts).removesuffix(".__init__")
            yield module if folder == "onceproof" else f"onceproof.{module}", ast.parse(path.read_text()).body


def definitions(body, prefix):
    for node in body:
        if isinstance(node, ast.FunctionDef) and not node.name.startswith("_"):
            yield prefix + node.name, [each.arg for each in (*node.args.args, *node.args.kwonlyargs)]
        elif isinstance(node, ast.ClassDef) and not node.name.startswith("_"):
            yield prefix + node.name, []
            yield from definitions(node.body, f"{prefix}{node.name}.")


def constants(body):
    for node in body:
        for target in node.targets if isinstance(node, ast.Assign) else [getattr(node, "target", None)]:
            names = target.elts if isinstance(target, ast.Tuple) else [target]
            yield from (each.id for each in names if isinstance(each, ast.Name) and not each.id.startswith("_"))


def members(kind):
    own = (each for each in kind.__mro__ if each.__module__.startswith("onceproof"))
    return sorted({name for each in own for name in vars(each) if not name.startswith(("_", "model_"))})


def arguments(kind):
    try:
        return list(inspect.signature(kind).parameters)
    except ValueError:  # a subclass of a built-in type
        return []


def surface():
    names = {name: each for module, body in modules() for name, each in definitions(body, f"{module}:")}
    classes = {name: found for name in names if inspect.isclass(found := pkgutil.resolve_name(name))}
    files = sorted(Path("scenarios").rglob("*.toml"))
    return {
        "options": dict(options()),
        "pytest_options": pytest_options(),
        "fixtures": fixtures(),
        "keys": keys(),
        "plans": {path.stem: plan.make(scenario.load(path), 7).to_json() for path in files},
        "names": names,
        "constants": [f"{module}:{name}" for module, body in modules() for name in constants(body)],
        "members": {name: members(kind) for name, kind in classes.items()},
        "arguments": {name: arguments(kind) for name, kind in classes.items()},
    }


if __name__ == "__main__":
    print(json.dumps(surface(), indent=1))  # noqa: T201
