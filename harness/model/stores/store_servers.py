"""The keys that name an S3 server or an Iceberg REST catalog, and the placeholders for those of a run."""

import re
from dataclasses import replace
from typing import Annotated

from pydantic import AfterValidator, Field, model_validator

from onceproof.harness.base import s3
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.spec import Strict
from onceproof.harness.model.stores import databases
from onceproof.harness.model.stores.store import StoreSpec
from onceproof.harness.model.stores.store_traits import Server

PLACEHOLDERS: dict[str, Server] = {
    "iceberg_catalog": "catalog",
    "s3_access_key": "s3",
    "s3_bucket": "s3",
    "s3_endpoint": "s3",
    "s3_prefix": "s3",
    "s3_region": "s3",
    "s3_secret_key": "s3",
}
BUCKET = r"[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]"
OWN_BUCKET = "onceproof"


def _url(text: str) -> str:
    if text and not (databases.is_variable(text) or is_url(text)):
        raise ValueError("allowed: an http or https URL without a user or a query, or {env:NAME}")
    return text


def _secret(text: str) -> str:
    if text and not databases.is_variable(text):
        raise ValueError("allowed: {env:NAME}, since a description is stored with its results")
    return text


Url = Annotated[str, Field(max_length=1_000), AfterValidator(_url)]
Secret = Annotated[str, AfterValidator(_secret)]


def is_url(text: str) -> bool:
    """Return whether a text is the URL of a server, without a user or a query."""
    found = re.fullmatch(r"https?://(?:[\w.-]+|\[[0-9a-fA-F:]+\])(?::([0-9]{1,5}))?(?:/[\w./~%-]*)?", text, re.ASCII)
    return found is not None and int(found[1] or 0) < 1 << 16


def url_of(text: str) -> str:
    """Return the value of a key that is a `Url`. Raises BadInput when its variable is not set, or is no URL."""
    if (url := databases.address(text)) and not is_url(url):
        raise BadInput(f"{text}: allowed: an http or https URL without a user or a query")
    return url.rstrip("/")


class S3Keys(StoreSpec):
    """The keys that say how S3 is asked. Each may be `{env:NAME}`. No credentials are looked for elsewhere.

    - `endpoint`: the URL of the S3 server (default: the one that the catalog names, or else AWS).
    - `region`: the bucket's region.
    - `access_key`: the S3 access key id. Without it, requests are anonymous.
    - `secret_key`: the S3 secret key, as `{env:NAME}`.
    - `session_token`: the session token of a temporary S3 key, as `{env:NAME}`.
    """

    endpoint: Url = ""
    region: Annotated[str, Field(pattern=r"^([a-z0-9-]{1,40}|\{env:\w+\})$")] = s3.REGION
    access_key: Annotated[str, Field(max_length=200, pattern=r"^[!-~]*$")] = ""
    secret_key: Secret = ""
    session_token: Secret = ""

    def problem(self, *, run: bool) -> str:
        """Return which of these keys is missing, or is given for an output of a run."""
        given = [key for key, each in S3Keys.model_fields.items() if getattr(self, key) != each.default]
        if run and given:
            return f"{given[0]}: allowed only for reconcile, since a run uses its own S3 server or the one in app.s3"
        if bool(self.access_key) != bool(self.secret_key) or (self.session_token and not self.access_key):
            return f"{'secret_key' if self.access_key else 'access_key'}: missing; allowed: access_key with secret_key"
        return ""

    def access(self) -> s3.S3Access:
        """Return these keys with the values of their variables. Raises BadInput for one that is not set."""
        values = {key: databases.address(getattr(self, key)) for key in S3Keys.model_fields}
        return s3.S3Access(**values | {"endpoint": url_of(self.endpoint)}).through_proxy()


class S3ServerSpec(S3Keys):
    """The table `[app.s3]`: a test server in the place of the run's own, or else names for the run's own.

    - `endpoint`: the URL of your S3 test server, or `{env:NAME}`. The server must accept requests whose `Host` header
      is 127.0.0.1. A run writes only below `{s3_prefix}`, and removes only what is there.
    - `bucket`: the name of the bucket. On your own test server, it must already exist.
    - `access_key`: the S3 access key id.
    - `secret_key`: the S3 secret key. For your own test server, give it as `{env:NAME}`.
    """

    bucket: Annotated[str, Field(pattern=f"^{BUCKET}$")] = OWN_BUCKET
    secret_key: Annotated[str, Field(max_length=200, pattern=r"^[!-~]*$")] = ""

    def access(self) -> s3.S3Access:
        """Return these keys. The store proxy asks the server directly, and so do a run's readers."""
        return replace(super().access(), proxy_url="")

    @model_validator(mode="after")
    def _whole(self) -> "S3ServerSpec":
        if problem := self.problem(run=False):
            raise ValueError(problem)
        if self.endpoint and not databases.is_variable(self.secret_key):
            raise ValueError(
                "secret_key: a description is stored with its run, so it must not contain the key; allowed: {env:NAME}"
            )
        if self.session_token and not self.endpoint:
            raise ValueError("session_token: allowed only with endpoint")
        return self


class CatalogSpec(Strict):
    """The table `[app.iceberg_catalog]`: a test catalog in the place of the run's own, whose tables are on `app.s3`.

    A run makes a namespace of its own, and drops only that.

    - `uri`: the URL of the catalog, or `{env:NAME}`.
    - `warehouse`: the name of the warehouse, if the catalog asks for one.
    - `token`: the bearer token for onceproof's own requests to the catalog, as `{env:NAME}`.
    """

    uri: Annotated[Url, Field(min_length=1)]
    warehouse: Annotated[str, Field(max_length=1_000)] = ""
    token: Secret = ""
