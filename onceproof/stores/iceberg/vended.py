"""Reach the files of a table as its catalog says: with the endpoint, the region and the keys that come with it.

The user's own keys go first. Of the catalog's, those with the longest prefix of a file count, and then the table's.
Keys expire, so the table is loaded again when half of their time has passed. Only this process reads from S3: Spark's
executors get copies (`verifiers/collect/table_scans.py`).
"""

import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from onceproof.harness.base.errors import UnreadableStore
from onceproof.harness.base.s3 import S3Access
from onceproof.harness.context.lakes.layouts import BY_COMMAND
from onceproof.harness.context.lakes.storage import Storage, normal
from onceproof.harness.model.stores.store_servers import is_url
from onceproof.stores.iceberg.metadata import NOUN, Json
from onceproof.stores.iceberg.spec import IcebergSpec

if TYPE_CHECKING:
    from pyarrow.fs import FileSystem

    from onceproof.stores.iceberg.catalog import Loaded

_KEYS = {"access_key": "s3.access-key-id", "secret_key": "s3.secret-access-key", "session_token": "s3.session-token"}
_EXPIRY = ("s3.session-token-expires-at-ms", "expiration-time")  # Iceberg's name, and an older one of Polaris
_KEPT_MIN_S, _KEPT_MAX_S = 1.0, 300.0  # not every catalog says when its keys expire


class Vended:
    """The table that `load` gives, and the `storage` with its files. It may be used from several threads."""

    def __init__(self, params: IcebergSpec, load: "Callable[[], Loaded]") -> None:
        self._params, self._load, self._lock = params, load, threading.RLock()
        self._loaded: Loaded | None = None
        self._renew_at = 0.0  # by the time of day, which goes on while the machine sleeps
        self._storages: dict[str, Storage] = {}
        self.storage: Storage = _Renewing(self)

    def metadata(self) -> Json:
        """Load the table, and take the keys that come with it."""
        with self._lock:
            loaded = self._load()
            if loaded.settings.get("scan-planning-mode") == "server":
                raise UnreadableStore(f"only its catalog may plan scans of {NOUN}; allowed: {BY_COMMAND}")
            if not self._loaded or replace(self._loaded, metadata=loaded.metadata) != loaded:
                self._storages = {}
            every, now = (loaded.settings, *loaded.credentials.values()), time.time()
            left_s = [int(it[key]) / 1000 - now for it in every for key in _EXPIRY if str(it.get(key)).isdecimal()]
            kept_s = min([_KEPT_MAX_S, *(each / 2 for each in left_s)])
            self._loaded, self._renew_at = loaded, now + max(_KEPT_MIN_S, kept_s)
            return loaded.metadata

    def storage_for(self, uri: str) -> Storage:
        """Return what reaches a file on S3 now."""
        with self._lock:
            if time.time() >= self._renew_at:
                self.metadata()
            assert self._loaded is not None
            credentials = self._loaded.credentials
            prefix = max((each for each in credentials if _is_below(uri, each)), key=len, default="")
            if prefix not in self._storages:
                self._storages[prefix] = Storage(self._access(uri, self._loaded.settings, credentials.get(prefix, {})))
            return self._storages[prefix]

    def _access(self, uri: str, settings: Mapping[str, str], credential: Mapping[str, str]) -> S3Access:
        params, own, told = self._params, self._params.access(), {**settings, **credential}
        regions = (it.get(key) for it in (credential, settings) for key in ("s3.region", "client.region"))
        region = own.region if "region" in params.model_fields_set and not params.signing_name else ""
        region = region or next(filter(None, regions), "")
        access = replace(own, endpoint=own.endpoint or told.get("s3.endpoint", ""), region=region or own.region)
        if access.endpoint and not is_url(access.endpoint):
            raise UnreadableStore(f"the s3.endpoint of the catalog of {NOUN} is not a URL; allowed: the key endpoint")
        if not own.endpoint and str(told.get("s3.path-style-access")).lower() == "false":
            access = replace(access, addressing_style="virtual")
        vended = next((each for each in (credential, settings) if each.get(_KEYS["access_key"])), None)
        if vended and (params.signing_name or not own.access_key):  # with SigV4, the user's keys are for the catalog
            access = replace(access, **{name: vended.get(key, "") for name, key in _KEYS.items()})
        if not access.access_key and str(told.get("s3.remote-signing-enabled")).lower() == "true":
            says = f"the catalog of {NOUN} offers only remote signing, and no keys"
            raise UnreadableStore(f"{says}; allowed: vended credentials, or access_key with secret_key")
        if not (access.endpoint or access.access_key or region):
            allowed = "the key endpoint, access_key with secret_key, or region for a public bucket of AWS"
            raise UnreadableStore(f"the catalog does not say how {uri:.200} is reached; allowed: {allowed}")
        return access.through_proxy()


def _is_below(uri: str, prefix: str) -> bool:
    """A prefix may be as short as `s3`. One that ends with a slash is no prefix of its folder's neighbours."""
    return f"{uri}/".startswith(normal(prefix) + "/" * prefix.endswith("/"))


class _Renewing(Storage):
    def __init__(self, vended: Vended) -> None:
        super().__init__()
        self._vended = vended

    def resolved(self, uri: str) -> "tuple[FileSystem, str]":
        return self._vended.storage_for(uri).resolved(uri) if uri.startswith("s3://") else super().resolved(uri)
