"""The S3 server and the Iceberg REST catalog of a run, each behind a store proxy.

    s3 = site.servers.s3()              started, or waited for, at the first call
    s3.location("lake")                 s3://onceproof/lake
    s3.proxy.url(0)                     where worker-0 finds it; onceproof's own readers use `endpoint`

On the user's own servers, a run has a prefix and namespaces with a random name, and removes only these.
"""

import secrets
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import asdict, dataclass, field, fields, replace
from functools import partial
from pathlib import Path

from onceproof.harness.base.errors import BadInput, HarnessError, in_a_line
from onceproof.harness.base.s3 import S3Access, path_of
from onceproof.harness.cluster.local.server_processes import ServerProcesses
from onceproof.harness.context.namespaces import Namespaces
from onceproof.harness.context.store_proxy import StoreProxy
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.stores import databases
from onceproof.harness.model.stores.store_servers import S3ServerSpec, url_of
from onceproof.harness.record.events import Event

_WAREHOUSE = "_warehouse"  # the name of no output begins with _


@dataclass(frozen=True, kw_only=True)
class S3Server(S3Access):
    """A run's S3 server. The run's keys in `bucket` begin with `prefix`, which is empty or ends with a slash."""

    bucket: str
    prefix: str
    proxy: StoreProxy
    places: set[str] = field(default_factory=set, compare=False)  # what `location` has given to outputs

    @property
    def access(self) -> S3Access:
        """How onceproof's own readers ask it; unlike the whole, it can be sent to Spark's executors."""
        return S3Access(**{each.name: getattr(self, each.name) for each in fields(S3Access)})

    def location(self, name: str) -> str:
        """Return the URL of the place that has the name of an output."""
        url = f"s3://{self.bucket}/{self.prefix}{name}".rstrip("/")
        self.places.update([url] if name else [])
        return url


@dataclass(frozen=True, kw_only=True)
class Catalog:
    """A run's REST catalog. `token` and `warehouse` are empty unless it is the user's.

    `namespace` makes the namespace that a description names, such as `shop`, and returns its name in this catalog.
    """

    uri: str
    token: str = field(repr=False)
    warehouse: str
    proxy: StoreProxy
    namespace: Callable[[str], str]


class Upstreams:
    """What stands behind the proxies: the servers that a scenario names, or else processes of the run's own."""

    def __init__(self, scenario: Scenario | None = None) -> None:
        app = scenario.app if scenario else None
        self._scenario = scenario
        self.users_s3, self.users_catalog = (app.users_s3, app.iceberg_catalog) if app else (None, None)
        self.processes, self.name = ServerProcesses(), f"onceproof_{secrets.token_hex(6)}"
        self._s3 = (app.s3 if app else None) or S3ServerSpec()
        self.bucket, self.prefix = self._s3.bucket, f"{self.name}/" if self.users_s3 else ""
        self.warehouse = f"s3://{self.bucket}/{self.prefix}{_WAREHOUSE}"

    def start(self) -> None:
        """Start the servers that the scenario needs, without waiting. An error comes again when one is asked for."""
        scenario = self._scenario
        for each in scenario.app.servers(scenario.pipeline) if scenario and scenario.app else ():
            with suppress(HarnessError, BadInput):
                self.s3() if each == "s3" else self.catalog()

    def s3(self) -> S3Access:
        """Return how the S3 server is asked, which may not be ready yet."""
        return self._s3.access() if self.users_s3 else self.processes.start_s3(self.bucket, self._s3.access())

    def catalog(self) -> str:
        """Return the URL of the catalog, which may not be ready yet."""
        if self.users_catalog:
            return url_of(self.users_catalog.uri)
        return self.processes.start_catalog(self.s3(), self.warehouse)


class StoreServers:
    """The servers of one run. `folder` gets their logs at the end; the next three arguments are those of a proxy."""

    def __init__(
        self,
        folder: Path | None = None,
        note: Callable[[Event], object] = lambda _: None,
        failed: Callable[[HarnessError], None] = lambda _: None,
        incarnation: Callable[[int], int] = lambda _: 1,
        *,
        upstreams: Upstreams | None = None,
    ) -> None:
        self._folder, self._behind = folder, upstreams or Upstreams()
        self._proxy = partial(StoreProxy, note=note, failed=failed, incarnation=incarnation)
        self._lock, self._ending = threading.RLock(), ExitStack()
        self._s3: S3Server | None = None
        self._catalog: Catalog | None = None

    def start(self) -> None:
        """Start those that the scenario needs, without waiting."""
        self._behind.start()

    def s3(self) -> S3Server:
        """Return the S3 server when it is ready. Raises HarnessError when it does not get so."""
        with self._lock:
            if self._s3 is None:
                behind, access = self._behind, self._behind.s3()
                if behind.users_s3:
                    self._take_prefix(access, f"{behind.bucket}/{behind.name}")
                else:
                    behind.processes.await_s3()
                proxy = self._ending.enter_context(closing(self._proxy(access.endpoint)))
                self._s3 = S3Server(**asdict(access), bucket=behind.bucket, prefix=behind.prefix, proxy=proxy)
            return self._s3

    def catalog(self) -> Catalog:
        """Return the catalog when it and the S3 server are ready. Raises HarnessError when they do not get so."""
        with self._lock:
            if self._catalog is None:
                behind, uri, users = self._behind, self._behind.catalog(), self._behind.users_catalog
                self.s3()
                token, warehouse = (databases.address(users.token), users.warehouse) if users else ("", "")
                if users:
                    namespaces = Namespaces(uri, token, warehouse, suffix=f"_{behind.name}", below=behind.warehouse)
                    self._ending.callback(self._drop, namespaces)
                else:
                    behind.processes.await_catalog()
                    namespaces = Namespaces(uri)
                proxy = self._ending.enter_context(closing(self._proxy(uri)))
                self._catalog = Catalog(
                    uri=uri, token=token, warehouse=warehouse, proxy=proxy, namespace=namespaces.make
                )
            return self._catalog

    def placeholders(self, worker: int) -> dict[str, str]:
        """Return the values that an instance gets of the servers that are ready."""
        found = {"iceberg_catalog": self._catalog.proxy.url(worker)} if self._catalog else {}
        if s3 := self._s3:
            found |= {
                f"s3_{key}": getattr(s3, key) for key in ("access_key", "bucket", "prefix", "region", "secret_key")
            }
            found["s3_endpoint"] = s3.proxy.url(worker)
        return found

    def environment(self, worker: int) -> dict[str, str]:
        """Return the variables that an instance gets in the place of the user's AWS_*; none without an S3 server."""
        return replace(self._s3, endpoint=self._s3.proxy.url(worker)).environment() if self._s3 else {}

    def close(self) -> None:
        """End the servers. Raises HarnessError when something is left on the user's. Closing twice is harmless."""
        try:
            self._ending.close()
        finally:
            self._behind.processes.close(self._folder)

    def _take_prefix(self, access: S3Access, path: str) -> None:
        """Write to the user's server first, so that the instances are not blamed if it refuses."""
        with _of_s3(f"app.s3: s3://{path} cannot be written"):
            access.filesystem().create_dir(path)
        self._ending.callback(self._remove, path)

    def _drop(self, namespaces: Namespaces) -> None:
        """A catalog may put a table elsewhere than below its namespace; it is the run's if its path says so."""
        for location in list(namespaces.drop()):
            if location.startswith("s3") and self._behind.name in location:
                self._remove(path_of(location))

    def _remove(self, path: str) -> None:
        with _of_s3(f"s3://{path} was not removed"), suppress(FileNotFoundError):
            self._behind.s3().filesystem().delete_dir(path)


@contextmanager
def _of_s3(what: str) -> Iterator[None]:
    try:
        yield
    except (OSError, ValueError) as error:
        raise HarnessError(f"{what}: {in_a_line(error)}") from None
