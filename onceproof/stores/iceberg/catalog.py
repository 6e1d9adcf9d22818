"""Load a table from a user's REST catalog with `pyiceberg`, which logs in by OAuth and signs by SigV4.

This module mends what its client lacks, and is the only one that uses its private members. That client has no
time-out, quotes secrets in its errors, may look for the keys of AWS at a metadata service, and refuses metadata with
types that it does not know. So it makes the session, and the answer is taken as JSON.
"""

import ssl
import threading
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cache, partial
from typing import Any

import requests
from pyiceberg.catalog.rest import Endpoints, RestCatalog

from onceproof.harness.artifacts import transfer
from onceproof.harness.base import proxies
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.base.redaction import Redaction, without_credentials
from onceproof.harness.context.rest_catalog import CatalogRefusal
from onceproof.harness.model.stores import databases
from onceproof.harness.model.stores.store_servers import url_of
from onceproof.stores.iceberg.metadata import Json
from onceproof.stores.iceberg.spec import IcebergSpec

_TIMEOUT_S = 10, 60  # for the connection, and for silence
_ATTEMPTS, _PAUSE_S = 3, 1.0
_BUSY = (429, 502, 503, 504)
_EXPIRED = (401, 403, 419)  # catalogs differ in what they answer to an old token
_DELEGATION = "X-Iceberg-Access-Delegation"
_HEADER = "header."
_NO_SCOPE = "onceproof.no-scope"
_SECRETS = ("token", "credential", "client.secret-access-key", "client.session-token")


@dataclass(frozen=True, kw_only=True)
class Loaded:
    """A table's `metadata`, the `settings` of the catalog and the table, and those for files below a prefix."""

    metadata: Json
    settings: Mapping[str, str] = field(repr=False)
    credentials: Mapping[str, Mapping[str, str]] = field(repr=False)


def load(params: IcebergSpec) -> Loaded:
    """Return the table as it is now. Raises BadInput for a variable, CatalogRefusal, and HarnessError."""
    uri, s3 = url_of(params.catalog), params.access()
    given = {
        "uri": uri,
        "warehouse": params.warehouse,
        "token": _secret(params.token),
        "credential": _secret(params.credential),
        "oauth2-server-uri": url_of(params.oauth_server) or f"{uri}/v1/{Endpoints.get_token}",
        "scope": databases.address(params.scope),
        "audience": databases.address(params.audience),
        **{_HEADER + name: _secret(value) for name, value in params.headers.items()},
    }
    if "scope" in params.model_fields_set and not params.scope:
        given[_NO_SCOPE] = "true"
    if params.signing_name:
        given |= {
            "rest.sigv4-enabled": "true",
            "rest.sigv4.max-retries": "0",
            "rest.signing-name": params.signing_name,
            "rest.signing-region": s3.region,
            "client.access-key-id": s3.access_key,
            "client.secret-access-key": s3.secret_key,
            "client.session-token": s3.session_token,
        }
        if not (s3.access_key and s3.secret_key):
            raise BadInput("signing_name: allowed only with an access_key and a secret_key that are not empty")
    # A catalog may refuse to load a table whose keys it will not vend, so nobody asks who has keys for S3.
    vended = bool(params.signing_name) or not params.access_key
    return _login(tuple((key, each) for key, each in given.items() if each), vended=vended).load(params.table)


def _secret(variable: str) -> str:
    if not ((value := databases.address(variable)).isascii() and value.isprintable()):
        raise BadInput(
            f"{variable}: its value has a line break or another invalid character; allowed: one line of ASCII"
        )
    return value


@cache
def _login(given: tuple[tuple[str, str], ...], *, vended: bool) -> "_Login":
    """A table is opened several times for each increment, and a token should serve until it expires."""
    return _Login(dict(given), vended=vended)


class _Login:
    """A client that is made anew after any failure, and so gets a new token and the catalog's current settings."""

    def __init__(self, given: Mapping[str, str], *, vended: bool) -> None:
        self._given, self._vended, self._lock = given, vended, threading.Lock()
        self._client: _Client | None = None

    def load(self, table: str) -> Loaded:
        with self._lock:
            for left in reversed(range(_ATTEMPTS)):
                logged_in = self._client is not None
                try:
                    return self._load(table)
                except CatalogRefusal as error:
                    expired = logged_in and error.status in _EXPIRED
                    if not left or not (expired or error.status in _BUSY):
                        raise
                    time.sleep(0 if expired else _PAUSE_S)
                except _NoAnswer:
                    if not left:
                        raise
                    time.sleep(0 if logged_in else _PAUSE_S)  # a connection that was idle may have been closed
        raise AssertionError("the last attempt returns or raises")

    def _load(self, table: str) -> Loaded:
        client, self._client = self._client, None
        what = f"the Iceberg catalog at {self._given['uri']}"
        try:
            client = client or _Client(self._given, vended=self._vended)
            answer = client.answer(table)
            found = Loaded(
                metadata=dict(answer["metadata"]),
                settings={**client.properties, **(answer.get("config") or {})},
                credentials={it["prefix"]: dict(it["config"]) for it in answer.get("storage-credentials") or ()},
            )
            self._client = client
        except _Refused as error:
            says = self._line(error.response)
            is_table = "/tables/" in error.response.url  # only then does a 404 say that the table is missing
            status = error.response.status_code
            raise CatalogRefusal(f"{what}: {says}", status if is_table or status != 404 else 0) from None
        except (requests.ConnectionError, requests.Timeout, requests.exceptions.ChunkedEncodingError) as error:
            raise _NoAnswer(f"{what}: {_no_answer(error)}") from None
        except Exception as error:  # its words may quote a token
            raise HarnessError(
                f"{what}: a request or its answer is not valid ({type(error).__name__}); check the catalog's URL and "
                "credentials"
            ) from None
        finally:
            if client and not self._client:
                client.close()
        return found

    def _line(self, response: requests.Response) -> str:
        """Return a refusal. A server may quote the request, so all that may be a secret in that is hidden."""
        request, given = response.request, [self._given.get(each, "") for each in _SECRETS]
        given += [value for key, value in self._given.items() if key.startswith(_HEADER)]
        sent = (str(request.headers.get(each, "")) for each in ("Authorization", "Original-Authorization"))
        secrets = {*given, self._given.get("credential", "").partition(":")[2], *(it.partition(" ")[2] for it in sent)}
        hidden = Redaction(secrets=secrets)
        says = " ".join(hidden.text(response.text).split())
        url = str(request.url).removeprefix(self._given["uri"])
        unknown = response.status_code == 401 and not any(given)
        return f"{request.method} {url}: {response.status_code} {says:.200}" + (
            "; allowed: the key token, credential or signing_name" * unknown
        )


class _NoAnswer(HarnessError):
    """A server could not be reached."""


class _Refused(Exception):
    def __init__(self, response: requests.Response) -> None:
        self.response = response


def _no_answer(error: requests.RequestException) -> str:
    """Return the innermost cause, since each layer of `requests` quotes the one below it."""
    cause: BaseException = error
    while inner := cause.__cause__ or cause.__context__:
        cause = inner
    url = str(error.request.url).partition("?")[0] if error.request else "it"
    through = " through its proxy" * bool(error.request and proxies.of(url))
    says = transfer.reason(cause) if isinstance(cause, ssl.SSLCertVerificationError) else str(cause)
    return f"{url} does not answer{through}: {without_credentials(says):.200}"


class _Client(RestCatalog):
    def __init__(self, given: Mapping[str, str], *, vended: bool) -> None:
        self._given, self._vended = given, vended
        # Without this, a client that has no token sends `Bearer None`.
        anonymous: dict[str, Any] = {} if given.keys() & {"token", "credential"} else {"auth": {"type": "noop"}}
        super().__init__("onceproof", **given, **anonymous)

    def answer(self, table: str) -> Any:
        return self._session.get(self.url(Endpoints.load_table, **self._split_identifier_for_path(table))).json()

    def close(self) -> None:
        self._session.close()

    def _config_headers(self, session: requests.Session) -> None:
        """Mend a session, which passes through here before it fetches a token."""
        super()._config_headers(session)
        if not self._vended:
            session.headers.pop(_DELEGATION, None)
        session.trust_env = False
        vars(session)["request"] = partial(_request, session)

    def _extract_optional_oauth_params(self) -> dict[str, str]:
        """Leave the scope out if the user's is empty. The client would send its default."""
        form = super()._extract_optional_oauth_params()
        if _NO_SCOPE in self._given:
            del form["scope"]
        return form

    def _init_sigv4(self, session: requests.Session) -> None:
        """The catalog's settings may ask for signatures too, but only the user's keys are ever used."""
        if "rest.signing-name" in self._given:
            self.properties |= {key: each for key, each in self._given.items() if key.startswith("client.")}
            super()._init_sigv4(session)


def _request(session: requests.Session, method: str, url: str, **how: Any) -> requests.Response:
    """Redirects are not followed, since the body of a request for a token has the secret."""
    proxy = proxies.of(url)
    how |= {"timeout": _TIMEOUT_S, "verify": transfer.trusted_file() or True, "allow_redirects": False}
    response = requests.Session.request(session, method, url, proxies={"all": proxy} if proxy else {}, **how)
    if response.status_code >= 300:
        raise _Refused(response)
    return response
