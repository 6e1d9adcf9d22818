"""The tables `[dependencies.NAME]` of a scenario: the further servers that an application connects to.

[dependencies.cache]
address = "localhost:6379"
command = ["redis-server", "--port", "6379", "--dir", "{state}"]
"""

import re
from collections.abc import Mapping
from typing import Annotated

from pydantic import Field, field_validator, model_validator

from onceproof.harness.base import listening
from onceproof.harness.model.applications import templates
from onceproof.harness.model.applications.app import AppSpec, Command, Environment
from onceproof.harness.model.spec import Strict

DEPENDENCIES_MAX = 20
_ADDRESS = re.compile(r"([\w-]{1,63}(\.[\w-]{1,63})*|\[[0-9a-fA-F:]+\]):(?P<port>\d{1,5})", re.ASCII)
_LOOPBACK = re.compile(r"localhost|127(\.\d+){3}|::1")


class DependencySpec(Strict):
    """A table `[dependencies.NAME]`: a server that the application connects to, such as Redis or an HTTP API.

    - `address`: the `HOST:PORT` that the application connects to. onceproof leads these connections through Toxiproxy,
      so the application needs no other setting.
    - `command`: starts the server afresh for each run, in the application's `folder`. It must stay in the foreground
      and listen at `address`. `{state}` is a folder that is empty at first and survives a kill, and `{env:NAME}` is a
      variable of your shell. Without a command, the server is your own test server, and is never stopped or emptied.
    - `env`: environment variables for `command`, with the same placeholders.
    """

    address: Annotated[str, Field(max_length=260)]
    command: Command = ()
    env: Environment = Field(default={})

    @field_validator("address")
    @classmethod
    def _is_host_and_port(cls, address: str) -> str:
        found = _ADDRESS.fullmatch(address)
        if not found or not 0 < int(found["port"]) <= 65_535:
            raise ValueError("allowed: HOST:PORT, such as localhost:6379, without a scheme or a password")
        return address

    @model_validator(mode="after")
    def _can_be_started(self) -> "DependencySpec":
        if self.env and not self.command:
            raise ValueError("env: allowed only with `command`")
        if self.command and not _LOOPBACK.fullmatch(listening.split(self.address)[0]):
            raise ValueError(f"address: {self.address}; allowed with `command`: a port of localhost")
        if re.search(r"\b(docker|podman)[ -](run|compose|start)\b", " ".join(self.command)):
            raise ValueError(
                "command: a container would outlive a kill; allowed: the server's own program, or no command for a "
                "container that you start yourself"
            )
        for text in self.texts:
            if name := templates.unknown(text, ("state", *templates.variables(text))):
                raise ValueError(f"{{{name}}}: unknown placeholder; allowed: {{state}}, {{env:NAME}}")
        return self

    @property
    def texts(self) -> list[str]:
        """All that may have placeholders."""
        return [*self.command, *self.env.values()]

    @property
    def variables(self) -> list[str]:
        """Its placeholders that read the environment, such as `env:TOKEN`."""
        return [name for text in self.texts for name in templates.variables(text)]


def problem(dependencies: Mapping[str, DependencySpec], app: AppSpec | None) -> str:
    """Return the key that does not agree with the application, and what is allowed; empty if all agree."""
    is_process = app is not None and not any(program.in_container for program in app.programs)
    if dependencies and not is_process:
        return "dependencies: allowed only with an [app] that has neither `image` nor `compose`"
    if app and app.connections == "declared" and not is_process:
        return "app.connections: declared; allowed with `image` or `compose`: any, since containers are not watched"
    names: dict[str, str] = {}
    for name, spec in dependencies.items():
        first = names.setdefault(spec.address.replace("localhost:", "127.0.0.1:"), name)
        if first != name:
            return f"dependencies.{name}.address: {spec.address}; allowed: another address than that of {first}"
    return ""
