"""Where an S3 server is, and how it is asked: only with the keys that are given.

    S3Access(endpoint="http://127.0.0.1:8333", access_key="k", secret_key="s").filesystem()

No client looks for credentials in files, in variables or at a cloud's metadata service.
"""

import os
import threading
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from onceproof.harness.base import proxies

if TYPE_CHECKING:
    from pyarrow.fs import S3FileSystem

REGION = "us-east-1"
VARIABLES = "AWS_"  # what the names begin with that `environment` takes the place of
SECRETS = ("AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN")
_NO_METADATA = "AWS_EC2_METADATA_DISABLED"
_CONNECT_S, _SILENCE_S, _ATTEMPTS = 10, 60, 3
_environ = threading.Lock()


@dataclass(frozen=True, kw_only=True)
class S3Access:
    """Without `endpoint` the server is that of AWS in `region`, and without keys requests are anonymous."""

    endpoint: str = ""
    region: str = REGION
    access_key: str = ""
    secret_key: str = field(default="", repr=False)
    session_token: str = field(default="", repr=False)
    proxy_url: str = field(default="", repr=False)
    addressing_style: str = "auto"  # with "virtual", the bucket is in the host name of an endpoint too

    @property
    def url(self) -> str:
        """That of the server."""
        return self.endpoint or f"https://s3.{self.region}.amazonaws.com"

    def through_proxy(self) -> "S3Access":
        """Return this with the proxy that the environment names for the server, if it names one."""
        return replace(self, proxy_url=proxies.of(self.url))

    def filesystem(self, *, makes_buckets: bool = False) -> "S3FileSystem":
        """Return a file system whose paths are BUCKET/KEY."""
        from pyarrow import fs  # here, since it takes a while

        keys = {"access_key": self.access_key, "secret_key": self.secret_key, "session_token": self.session_token}
        with _environ:  # the SDK reads the variable when a client is made; an application must not inherit it
            before, os.environ[_NO_METADATA] = os.environ.get(_NO_METADATA), "true"
            try:
                return fs.S3FileSystem(
                    **(keys if self.access_key else {"anonymous": True}),
                    region=self.region,
                    endpoint_override=self.endpoint.rstrip("/") or None,
                    scheme="http" if self.endpoint.startswith("http:") else "https",
                    force_virtual_addressing=self.addressing_style == "virtual",
                    proxy_options=self.proxy_url or None,
                    allow_bucket_creation=makes_buckets,
                    connect_timeout=_CONNECT_S,
                    request_timeout=_SILENCE_S,
                    retry_strategy=fs.AwsStandardS3RetryStrategy(max_attempts=_ATTEMPTS),
                )
            finally:
                del os.environ[_NO_METADATA]
                os.environ.update({} if before is None else {_NO_METADATA: before})

    def environment(self) -> dict[str, str]:
        """Return the variables by which the SDKs of AWS and Rust's object_store use this server and nothing else."""
        given = {
            "AWS_ENDPOINT_URL": self.endpoint,
            "AWS_REGION": self.region,
            "AWS_DEFAULT_REGION": self.region,
            "AWS_ACCESS_KEY_ID": self.access_key,
            "AWS_SECRET_ACCESS_KEY": self.secret_key,
            "AWS_SESSION_TOKEN": self.session_token,
            "AWS_ALLOW_HTTP": "true",
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
            _NO_METADATA: "true",
        }
        return {name: each for name, each in given.items() if each}


def path_of(url: str) -> str:
    """Return s3://BUCKET/KEY, also with Hadoop's s3a:// or s3n://, as a path of the file system."""
    return url.partition("://")[2].rstrip("/")
