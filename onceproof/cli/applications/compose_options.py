"""The options of `onceproof init` for a Compose project, and the services that they choose."""

import argparse
import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from onceproof.harness.base.errors import BadInput

if TYPE_CHECKING:
    from onceproof.harness.model.applications.compose.file import Service
    from onceproof.harness.model.applications.compose.spec import ComposeSpec
    from onceproof.suite.drafting.start import Start

_SERVICES_MAX = 4


def add(init: argparse.ArgumentParser) -> None:
    """Add the options to the parser of the command."""
    init.add_argument(
        "--compose",
        action="append",
        type=Path,
        metavar="FILE",
        help="the Compose file that starts your program, instead of a command; may be repeated",
    )
    init.add_argument(
        "--service",
        action="append",
        metavar="NAME",
        help="the service to test; give two to four to test them as one system",
    )
    init.add_argument(
        "--beside",
        action="append",
        metavar="NAME",
        help="a Compose service to start beside the tested one; then only the named services and their dependencies "
        "start; may be repeated",
    )


def project(options: argparse.Namespace) -> "tuple[ComposeSpec | None, tuple[tuple[str, Start], ...]]":
    """Return the table `[app.compose]`, and a stage for each service if there are several. Raises BadInput."""
    from onceproof.harness.model.applications.compose import file
    from onceproof.harness.model.applications.compose import project as projects
    from onceproof.harness.model.applications.compose.spec import ComposeSpec
    from onceproof.suite.drafting.start import Start

    chosen = [options.service] if isinstance(options.service, str) else list(options.service or ())
    _check_options(options, chosen)
    if not options.compose:
        return None, ()
    override = file.unread_override(options.compose) if len(options.compose) == 1 else None
    files = [*options.compose, override] if override else options.compose  # as `docker compose up` reads them
    services = file.read(files).get("services", {})
    for option, names in (("service", chosen or [""]), ("beside", options.beside or ())):
        for name in (name for name in names if name not in services):
            raise BadInput(f"--{option}: {name or 'missing':.100}; allowed: {', '.join(services)}")
    stages = name_stages(chosen, services) if len(chosen) > 1 else {}
    relative = tuple(map(os.path.relpath, files))
    spec = ComposeSpec(file=relative, service=None if stages else chosen[0], services=options.beside)
    projects.of(spec, Path.cwd(), tuple(stages.items()))
    return spec, tuple((name, Start(service=service)) for name, service in stages.items())


def _check_options(options: argparse.Namespace, chosen: Sequence[str]) -> None:
    if not options.compose and (chosen or options.beside):
        raise BadInput(f"--{'service' if chosen else 'beside'}: allowed only with --compose FILE")
    if options.compose and (options.program or options.port):
        raise BadInput(
            "--compose: cannot be combined with a command or --port; allowed: the command and the port that the "
            "Compose service has, so set them in the Compose file"
        )
    if len(chosen) > _SERVICES_MAX:
        raise BadInput(f"--service: given {len(chosen)} times; allowed: one to four services")
    for name in (name for name in chosen if chosen.count(name) > 1):
        raise BadInput(f"--service: {name:.100} is given twice; allowed: each service once")


def name_stages(chosen: Sequence[str], services: "Mapping[str, Service]") -> dict[str, str]:
    """Return the services by the names of their stages, each after those that it depends on. Raises BadInput."""
    from onceproof.harness.model.applications.compose import file

    def count_dependencies(service: str) -> int:
        return len(file.with_dependencies({service}, services).intersection(chosen))

    stages: dict[str, str] = {}
    for service in sorted(chosen, key=count_dependencies):
        name = re.sub(r"[^a-z0-9]+", "-", service.lower()).strip("-")[:40] or "main"
        if name in stages:
            raise BadInput(
                f"--service: {stages[name]} and {service} would both be the stage {name}; allowed: services whose "
                "names differ in their first letters or digits"
            )
        stages[name] = service
    return stages
