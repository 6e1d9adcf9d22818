"""The keys of the store `iceberg`."""

from importlib.util import find_spec
from typing import Annotated

from pydantic import Field

from onceproof.harness.base.errors import Unavailable
from onceproof.harness.context.lakes.location import TableSpec
from onceproof.harness.model.stores import databases
from onceproof.harness.model.stores.store_servers import Secret, Url, is_url

REST = "rest"
_OF_CATALOGS = (
    "warehouse",
    "token",
    "credential",
    "oauth_server",
    "scope",
    "audience",
    "headers",
    "signing_name",
    "table",
)
_Text = Annotated[str, Field(max_length=1_000)]


class IcebergSpec(TableSpec):
    """The keys of the store `iceberg`, in addition to those of `TableSpec`, whose `path` may also be a metadata file.

    - `catalog`: the REST catalog that has the table, as an alternative to `path`. In a run, write `rest` for the run's
      own catalog. For `reconcile`, give the catalog's URL; the catalog may then supply the endpoint, the region and the
      keys for S3.
    - `table`: the name of the table in that catalog, with its namespace, such as `shop.orders`. A run creates the
      namespace.
    - `branch`: the branch to read (default: `main`). By default, a missing row is undecided as long as another branch
      is ahead of `main`.
    - `warehouse`: for `reconcile`, the name of the warehouse, if the catalog asks for one.
    - `token`: for `reconcile`, the catalog's bearer token, as `{env:NAME}`.
    - `credential`: OAuth client credentials in the form `CLIENT_ID:SECRET`, given as `{env:NAME}`. Use this key instead
      of `token`.
    - `oauth_server`: the URL that issues tokens for `credential` (default: `/v1/oauth/tokens` of the catalog).
    - `scope`: the OAuth scope of those tokens (default: `catalog`). With `scope = ""`, no scope is sent.
    - `audience`: the OAuth audience of those tokens, if their server asks for one.
    - `headers`: for `reconcile`, further HTTP headers for the catalog and `oauth_server`, by name. Give each value as
      `{env:NAME}`, since it may be a secret.
    - `signing_name`: for `reconcile`, the AWS service name with which requests to the catalog are signed (SigV4), such
      as `glue` or `s3tables`. The signature uses `region`, `access_key` and `secret_key`.
    - `accept_newest_metadata`: whether to treat the newest metadata file in the folder as committed, although no
      catalog has confirmed that.
    """

    catalog: _Text = ""
    table: _Text = ""
    branch: _Text = ""
    warehouse: _Text = ""
    token: Secret = ""
    credential: Secret = ""
    oauth_server: Url = ""
    scope: _Text = ""
    audience: _Text = ""
    headers: dict[Annotated[str, Field(pattern=r"^[A-Za-z0-9_-]{1,100}$")], Secret] = Field(default_factory=dict)
    signing_name: Annotated[str, Field(pattern=r"^[a-z0-9-]{0,40}$")] = ""
    accept_newest_metadata: bool = False

    def wrong_path(self, *, run: bool) -> str:
        """Return why neither `path` nor `catalog` names the table."""
        given = [key for key in _OF_CATALOGS if getattr(self, key)]
        if not self.catalog:
            return f"{given[0]}: allowed only with catalog" if given else super().wrong_path(run=run)
        if run and self.catalog != REST:
            return "catalog: allowed in a run: rest; app.iceberg_catalog names a test catalog of your own"
        if not run and not (is_url(self.catalog) or databases.is_variable(self.catalog)):
            return "catalog: allowed for reconcile: an http or https URL without a user or a query, or {env:NAME}"
        if self.path:
            return "path: cannot be combined with catalog"
        if len(levels := self.table.split(".")) < 2 or not all(levels) or not self.table.isprintable():
            return "table: allowed: a name with its namespace, such as shop.orders"
        return f"{given[0]}: allowed only for reconcile" if run and given != ["table"] else self._wrong_login()

    def require(self) -> None:
        """Raise Unavailable if requests cannot be signed."""
        if self.signing_name and find_spec("boto3") is None:
            raise Unavailable("signing_name needs the package boto3, which is missing: pip install 'onceproof[sigv4]'")

    def _wrong_login(self) -> str:
        if self.token and self.credential:
            return "token: cannot be combined with credential"
        of_oauth = [key for key in ("oauth_server", "scope", "audience") if getattr(self, key)]
        if of_oauth and not self.credential:
            return f"{of_oauth[0]}: allowed only with credential"
        return "signing_name: allowed only with access_key" if self.signing_name and not self.access_key else ""
