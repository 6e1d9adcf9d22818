"""The harness's side of the guard of each instance (`workloads/processes/connection_guard.py`)."""

import json
from collections.abc import Iterable, Sequence
from typing import Any

from onceproof.harness.base import database_sockets
from onceproof.harness.base.connect_calls import UNREADABLE
from onceproof.harness.base.errors import DependencyError
from onceproof.harness.context.dependencies import addresses
from onceproof.harness.model.applications.app import AppSpec
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.stores.databases import address

QUIET = {"npm_config_update_notifier": "false"}  # `npm start` would ask its registry for a newer npm


class UndeclaredServer(DependencyError):
    """An instance has tried to connect to a server that it may not use. `for_init` names options in place of keys."""

    def __init__(self, server: str, app: AppSpec) -> None:
        url = addresses.suggested(server)
        super().__init__(_says(server, app, f'[dependencies.NAME] with address = "{url}"', 'connections = "any"'))
        self.for_init = _says(server, app, f"--dependency NAME={url}", "--connections any")


def _says(server: str, app: AppSpec, to_declare: str, to_allow_all: str) -> str:
    if server == UNREADABLE:
        return (
            f"the program tried to connect to {server}, as happens when it changes its user; allowed: the capability "
            f"SYS_PTRACE for onceproof, or {to_allow_all}"
        )
    if database_sockets.is_socket(server):
        return (
            f"the program tried to connect to the Unix socket {server}, which is no server of this run, and was "
            f"refused; allowed: {addresses.INSTEAD_OF_A_SOCKET}, or {to_allow_all}"
        )
    return (
        f"the program tried to connect to {server}, which is no server of this run, and was refused; "
        f"{addresses.origin(server, app)}; allowed: {to_declare} if it is a test server, {{bootstrap}} or {{database}} "
        f"in place of that address if it stands for Kafka or the database, or {to_allow_all}"
    )


def config(scenario: Scenario, given: Iterable[str], routes: Sequence[Any]) -> dict[str, Any] | None:
    """Return the configuration of a guard; None if there is none. `given` has the addresses that the run hands out."""
    assert scenario.app is not None
    if not scenario.watches_connections:
        return None
    endpoints = [*scenario.inputs.values(), scenario.load, *scenario.outputs.values()]
    of_stores = [address(json.dumps(endpoint.params)) for endpoint in endpoints if not endpoint.traits.observed]
    fixed = [f"127.0.0.1:{scenario.app.port}"] if scenario.app.port else []
    # A client may connect again to the peer of its socket, as pgx does to cancel a query.
    entrances = [f"127.0.0.1:{entrance}" for _host, _port, entrance in routes]
    return {
        "servers": sorted(set(addresses.found_in([*given, *of_stores, *fixed, *entrances]))),
        "dependencies": list(routes),
        "refuses": scenario.app.connections == "declared",
    }
