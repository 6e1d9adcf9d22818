"""Refuse the dependencies that would fail in a run, and connections that this machine cannot watch."""

import shutil
from pathlib import Path

from onceproof.harness.base import connect_calls, listening
from onceproof.harness.base.errors import BadInput, Unavailable
from onceproof.harness.base.redaction import data_without_passwords
from onceproof.harness.model.applications.dependencies import DependencySpec
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.stores import databases


def problem(scenario: Scenario) -> str:
    """Return the key that is wrong, and what is allowed; empty if none is. Raises Unavailable."""
    if scenario.app is None or not scenario.watches_connections:
        return ""
    if obstacle := connect_calls.obstacle(redirects=bool(scenario.dependencies)):
        raise Unavailable(
            f"app.connections: this machine cannot watch connections ({obstacle}); allowed here: connections = "
            '"any" without [dependencies], which lets the program reach any server'
        )
    follows_a_command = False  # whose further port it may be
    for name, spec in scenario.dependencies.items():
        if (spec.command or not follows_a_command) and (found := _of_dependency(spec, scenario.app.place)):
            return f"dependencies.{name}: {found}"
        follows_a_command |= bool(spec.command)
    return ""


def _of_dependency(spec: DependencySpec, folder: Path) -> str:
    if not spec.command:
        refusal = listening.refusal(spec.address)
        return refusal and f"{spec.address}: {refusal}; allowed: a server that runs, or a command that starts it"
    try:
        databases.address(" ".join(f"{{{name}}}" for name in spec.variables))
    except BadInput as error:
        return str(error)
    program = spec.command[0]
    named = str(folder / program) if "/" in program else program
    if "{" in program or shutil.which(named, path=spec.env.get("PATH")):
        return ""
    allowed = "a file that can be executed, or a name on PATH"
    return f"{data_without_passwords(program)!r:.80}: no such program; allowed: {allowed}"
