"""Provide a PostgreSQL to a program that has `localhost:5432` built in, with the users and databases that it tries."""

import re
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from onceproof.harness.context.dependencies.protocols import Providing, Replicating
from onceproof.harness.model import registry
from onceproof.harness.model.applications import server_address
from onceproof.harness.model.applications.dependencies import DependencySpec
from onceproof.suite.drafting.experiment.conduct import StartAfresh
from onceproof.suite.drafting.start import Start

_NAME = "postgres"
_PROVIDED = DependencySpec(address="postgresql://localhost:5432", provided=True)
_TRIED = ("127.0.0.1:5432", "[::1]:5432")
_LOCAL_URL = re.compile(r"postgres(?:ql)?://(?:[^@/\s]+@)?(?:localhost|127\.0\.0\.1)(?::\d+)?(?:/[\w-]*)?(?![\w.:])")
_EMBEDDED = re.compile(r"\bjdbc:(?:h2|hsqldb|derby):")
_NO_DRIVER = re.compile(
    r"(?:ClassNotFoundException|load driver class):? org\.postgresql\.Driver|claims to not accept jdbcUrl"
)
_LOGINS_MAX = 9  # a program may make up a new database at each start


class NeedsOtherStart(StartAfresh):
    """The program needs what `start` has."""

    def __init__(self, says: str, start: Start) -> None:
        super().__init__(says)
        self.start = start


def for_stages(start: Start) -> Start:
    """Return a start that has a server at each address of this machine which its programs have for PostgreSQL.

    So each keeps its own database, whereas `{database}` would be the same for all.
    """
    if not (start.stages and start.can_lead_connections):
        return start
    dependencies = dict(start.dependencies)
    for url in (url for text in start.texts for url in _LOCAL_URL.findall(text)):
        server = server_address.parse(url)
        name = _NAME if server.port == _PROVIDED.server.port else f"{_NAME}-{server.port}"
        if start.declares(server.host, server.port):
            continue
        spec = dependencies.get(name) or DependencySpec(address=f"postgresql://localhost:{server.port}", provided=True)
        user = server.user or _NAME
        login = f"{user}/{server.database or user}"
        is_known = login in (f"{spec.server.user}/{spec.server.database}", *spec.logins)
        dependencies[name] = spec if is_known else _with_login(spec, login)
    return replace(start, dependencies=tuple(dependencies.items()))


def can_provide(start: Start) -> bool:
    """Return whether `localhost:5432` can still be led to a server of the run."""
    return start.can_lead_connections and _NAME not in dict(start.dependencies)


def in_place_of_database_port(start: Start) -> Start:
    """Return a start whose settings lead to a provided server, and no longer to the run's own database."""
    with_port = start.changed(lambda text: text.replace("{database_port}", str(_PROVIDED.server.port)))
    return replace(with_port, dependencies=(*start.dependencies, (_NAME, _PROVIDED)))


def check(start: Start, tried: Iterable[str], logs: Path) -> None:
    """Raise NeedsOtherStart if a program has `tried` that address, or a login that a provided server does not have."""
    dependencies = dict(start.dependencies)
    if can_provide(start) and any(address in _TRIED for address in tried):
        says = "it has tried localhost:5432, in whose place onceproof provides an empty PostgreSQL"
        raise NeedsOtherStart(says, replace(start, dependencies=(*start.dependencies, (_NAME, _PROVIDED))))
    for name, spec in start.dependencies:
        log = logs / f"dependencies.{name}.1.log"
        if spec.provided and log.exists() and len(spec.logins) < _LOGINS_MAX and (login := _new_login(spec, log)):
            dependencies[name] = _with_login(spec, login)
            says = f"the program logs in to {name} as {login} (user/database); onceproof will create both"
            raise NeedsOtherStart(says, replace(start, dependencies=tuple(dependencies.items())))


def check_driver(start: Start, printed: str) -> None:
    """Raise NeedsOtherStart if the offered PostgreSQL has replaced an embedded database, such as H2."""
    if start.has_driver and _NO_DRIVER.search(printed):
        says = "it has no driver for the PostgreSQL that onceproof offers, and keeps its own database"
        raise NeedsOtherStart(says, replace(start, has_driver=False))


def is_embedded(start: Start) -> bool:
    """Return whether a program is known to keep a database inside its JVM."""
    programs = (start, *(stage for _, stage in start.stages))
    return not start.has_driver or any(_EMBEDDED.search(text) for program in programs for text in program.texts)


def refused_publications(start: Start, logs: Path) -> list[tuple[str, str]]:
    """Return each publication that a program could not create in a provided server, after the name of that."""
    refused = []
    for name, spec in start.dependencies:
        log = logs / f"dependencies.{name}.1.log"
        kind = registry.dependency(spec.kind_name) if spec.provided else None
        if isinstance(kind, Replicating) and log.exists() and len(spec.publications) < _LOGINS_MAX:
            found = dict.fromkeys(kind.refused_publications(log.read_text(errors="replace")))
            refused += [(name, publication) for publication in found if publication not in spec.publications]
    return refused


def check_publications(start: Start, logs: Path) -> None:
    """Raise NeedsOtherStart if there are `refused_publications`."""
    dependencies = dict(start.dependencies)
    refused = refused_publications(start, logs)
    for name, publication in refused:
        spec = dependencies[name]
        dependencies[name] = spec.model_copy(update={"publications": (*spec.publications, publication)})
    if refused:
        listed = ", ".join(publication for _, publication in refused)
        says = f"only a superuser may publish all tables, so onceproof now creates {listed} (database/publication)"
        slots = max(start.slots, sum(len(spec.publications) for spec in dependencies.values()))  # each has a reader
        raise NeedsOtherStart(says, replace(start, dependencies=tuple(dependencies.items()), slots=slots))


def _new_login(spec: DependencySpec, log: Path) -> str:
    kind = registry.dependency(spec.kind_name)
    assert isinstance(kind, Providing)
    known = (f"{spec.server.user}/{spec.server.database}", *spec.logins)
    return next((login for login in kind.refused_logins(log.read_text(errors="replace")) if login not in known), "")


def _with_login(spec: DependencySpec, login: str) -> DependencySpec:
    user, _, database = login.partition("/")
    if spec.server.user or spec.server.database not in ("", database):
        return spec.model_copy(update={"logins": (*spec.logins, login)})
    return spec.model_copy(update={"address": replace(spec.server, user=user, database=database).url})
