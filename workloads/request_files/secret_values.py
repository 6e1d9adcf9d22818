"""Move the secrets of requests into variables, so that the requests can be committed and shown.

authorization: Bearer hush          authorization: {env:ONCEPROOF_REQUEST_AUTHORIZATION}
/orders?api_key=hush                /orders?api_key={env:ONCEPROOF_REQUEST_API_KEY}
"""

import re
from collections import Counter
from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from typing import Any
from urllib.parse import unquote_plus

from onceproof.harness.base import secret_parts
from onceproof.harness.episodes.requests import Request
from onceproof.workloads.request_files import json_values, urls
from onceproof.workloads.request_files.exchanges import has_form
from onceproof.workloads.request_files.placeholders import PLACEHOLDER
from onceproof.workloads.request_files.refusals import Refusal

_PREFIX = "ONCEPROOF_REQUEST_"
_NAME_CHARACTERS_MAX = 60
_URL_CHARACTERS_MAX = 2_000
_SECRET_HEADER = re.compile(r"(?:^|-)(?:cookie|auth|authentication|jwt|session|session-?id|csrf|xsrf|hmac)$|signature")
_DEDUPLICATION = re.compile(r"(?i)idempoten|dedup")
_CREDENTIAL_KEY = re.compile(r"(?i)(?:access|auth|app|client|subscription)[_-]?key$")
_PASSWORD = re.compile(r"(?i)(?:password|passwd|pwd|secret)$")
# What may stand before a placeholder and is no secret: the scheme of an authorization, or the name of a cookie.
_LABEL = re.compile(r"[A-Za-z-]{1,20} |(?:; ?)?[\w.-]{1,60}=")


class Secrets:
    """Collects the secrets of a file. `values` has the value of each variable that was introduced."""

    def __init__(self, used_variables: Iterable[str]) -> None:
        self.values: dict[str, str] = {}
        self._used_variables = set(used_variables)
        self._variable_of_secret: dict[str, str] = {}
        self._stem_counts: Counter[str] = Counter()

    def hide(self, request: Request) -> Request:
        """Return a request with `{env:NAME}` in the place of each secret. Raises Refusal."""
        headers = {name: self._hide_header(name, value) for name, value in request.headers.items()}
        route, question_mark, query = request.path.partition("?")
        path = route + question_mark + urls.rewrite_parameters(query, self._hide_parameter)
        if has_form(request):
            body = urls.rewrite_parameters(request.body, self._hide_form_field)
        else:
            body = json_values.rewrite_leaves(request.body, self._hide_field)
        return replace(request, path=path, headers=headers, body=body)

    def _hide_header(self, name: str, value: str) -> str:
        if _SECRET_HEADER.search(name) or _is_secret(name, value):
            return self._hide_value(name, value)
        return self._hide_in_url(name, value)

    def _hide_parameter(self, name: str, value: str) -> str:
        name = unquote_plus(name)
        return self._hide_value(name, value) if _is_secret(name, value) else value

    def _hide_form_field(self, name: str, value: str) -> str:
        return str(self._hide_field(unquote_plus(name), value))

    def _hide_field(self, name: str, value: Any) -> Any:
        name = name[-_NAME_CHARACTERS_MAX:]
        if type(value) is int and _PASSWORD.search(name):
            return self._hide_value(name, str(value))
        if not isinstance(value, str):
            return value
        # In a body, a random value under `key` or `order_key` is an id.
        if _is_secret(name, value if _CREDENTIAL_KEY.search(name) else ""):
            return self._hide_value(name, value)
        return self._hide_in_url(name, value)

    def _hide_in_url(self, name: str, value: str) -> str:
        if "://" not in value or len(value) > _URL_CHARACTERS_MAX:
            return value
        return secret_parts.in_url(value, partial(self._hide_value, f"{name}_secret"))

    def _hide_value(self, name: str, value: str) -> str:
        """Hide a whole value, or what stands around its placeholders."""
        if value in ("", "true", "false"):
            return value
        parts = re.split(f"({PLACEHOLDER.pattern})", value)
        if len(parts) == 1:
            return self._placeholder(name, value)
        for index in range(0, len(parts), 2):
            is_label = index + 1 < len(parts) and _LABEL.fullmatch(parts[index])
            if re.search(r"\w", parts[index]) and not is_label:
                secret = parts[index].strip("; ")
                parts[index] = parts[index].replace(secret, self._placeholder(name, secret))
        return "".join(parts)

    def _placeholder(self, name: str, secret: str) -> str:
        if "\0" in secret:
            raise Refusal("a secret has a null character; allowed: text that an environment variable can hold")
        if secret not in self._variable_of_secret:
            variable = self._unused_variable(name)
            self._variable_of_secret[secret] = variable
            self.values[variable] = secret
        return f"{{env:{self._variable_of_secret[secret]}}}"

    def _unused_variable(self, name: str) -> str:
        words = re.split(r"[^A-Za-z0-9]+|(?<=[a-z])(?=[A-Z])", name[-_NAME_CHARACTERS_MAX:])
        stem = _PREFIX + ("_".join(filter(None, words)).upper() or "SECRET")
        variable = stem
        while variable in self._used_variables:
            self._stem_counts[stem] += 1
            variable = f"{stem}_{self._stem_counts[stem] + 1}"
        self._used_variables.add(variable)
        return variable


def _is_secret(name: str, value: str) -> bool:
    return secret_parts.is_secret(name, value) and not _DEDUPLICATION.search(name)
