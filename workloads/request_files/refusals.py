"""The limits of a request file, and the error that names the place at which a file is refused."""

from collections.abc import Iterator
from contextlib import contextmanager

from onceproof.harness.base.errors import BadInput

REQUESTS_MAX = 100
BODY_BYTES_MAX = 1_000_000
FILE_BYTES_MAX = 1_000_000
HAR_BYTES_MAX = 50_000_000
DEPTH_MAX = 100  # code that walks a body may take several of Python's 1,000 frames for a level


class Refusal(Exception):
    """What is wrong and what is allowed. The message never quotes a value, since any value may be a secret."""


@contextmanager
def located(where: str) -> Iterator[None]:
    """Turn a `Refusal` into BadInput that begins with `where`, such as `orders.http: line 7`."""
    try:
        yield
    except Refusal as refusal:
        raise BadInput(f"{where}: {refusal}") from None


def check_count(request_count: int, where: str) -> None:
    """Raise BadInput if the request at `where` is one too many."""
    if request_count > REQUESTS_MAX:
        raise BadInput(f"{where}: too many requests; allowed: at most {REQUESTS_MAX} in a file")
