"""Give the dynamic variables of `.http` files, such as `{{$guid}}`, values on which two reads agree."""

import hashlib
import re
from datetime import UTC, datetime
from email.utils import format_datetime
from uuid import UUID

from onceproof.workloads.request_files.refusals import Refusal

_FROM_ENVIRONMENT = re.compile(r"\$(?:(?:processEnv|dotenv)\s+|env\.)([A-Za-z_][A-Za-z0-9_]*)")
_FIRST_TIMESTAMP_S = 1_767_225_600  # 2026-01-01
_TIMESTAMP_RANGE_S = 86_400
_ALLOWED = (
    "$guid, $uuid, $random.uuid, $randomInt MIN MAX, $random.integer(MIN, MAX), $timestamp, $isoTimestamp, "
    "$datetime iso8601, $datetime rfc1123, $processEnv NAME, $dotenv NAME"
)


def value_of(expression: str, position: str) -> str:
    """Return the text for an expression such as `$randomInt 1 10`, which depends only on `position`. Raises Refusal."""
    if variable := _FROM_ENVIRONMENT.fullmatch(expression):
        return f"{{env:{variable[1]}}}"
    name, *arguments = re.split(r"[\s(),]+", expression.rstrip(") "))
    digest = hashlib.sha256(position.encode()).digest()[:16]
    random_number = int.from_bytes(digest)
    timestamp_s = _FIRST_TIMESTAMP_S + random_number % _TIMESTAMP_RANGE_S
    moment = datetime.fromtimestamp(timestamp_s, UTC)
    if name in ("$guid", "$uuid", "$random.uuid"):
        return str(UUID(bytes=digest, version=4))
    if name in ("$randomInt", "$random.integer"):
        low, high = _bounds(arguments)
        return str(low + random_number % (high - low))
    if name == "$timestamp":
        return str(timestamp_s)
    if name == "$isoTimestamp" or (name == "$datetime" and arguments[:1] == ["iso8601"]):
        return moment.strftime("%Y-%m-%dT%H:%M:%SZ")
    if name == "$datetime" and arguments[:1] == ["rfc1123"]:
        return format_datetime(moment, usegmt=True)
    raise Refusal(f"unknown dynamic variable {name[:30]}; allowed: {_ALLOWED}")


def _bounds(arguments: list[str]) -> tuple[int, int]:
    """Return the lowest value, and the first that is too high."""
    if not arguments:
        return 0, 1000
    bounds = [int(argument) for argument in arguments if re.fullmatch(r"-?[0-9]{1,19}", argument)]
    if len(arguments) != 2 or len(bounds) != 2 or bounds[0] >= bounds[1]:
        raise Refusal("the range of a random integer is malformed; allowed: two integers, the lower one first")
    return bounds[0], bounds[1]
