"""Move the secrets of requests into variables, so that the requests can be committed and shown.

authorization: Bearer hush          authorization: {env:ONCEPROOF_REQUEST_AUTHORIZATION}
/orders?api_key=hush                /orders?api_key={env:ONCEPROOF_REQUEST_API_KEY}

Secrets are found by their names first, and then by their values (`secret_copies`).
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any
from urllib.parse import unquote_plus

from onceproof.harness.base import secret_forms, secret_parts, secret_variables
from onceproof.harness.base.secret_parts import is_secret_field, is_secret_parameter
from onceproof.harness.episodes.requests import Request
from onceproof.workloads.request_files import urls
from onceproof.workloads.request_files.exchanges import has_form
from onceproof.workloads.request_files.placeholders import PLACEHOLDER
from onceproof.workloads.request_files.refusals import Refusal
from onceproof.workloads.request_files.secret_copies import Copies

_NAME_CHARACTERS_MAX = 60
_URL_CHARACTERS_MAX = 2_000
_SECRET_HEADER = re.compile(r"(?:^|-)(?:cookie|auth|authentication|jwt|session|session-?id|csrf|xsrf|hmac)$|signature")
_SESSION = re.compile(r"(?i)(?:j|php|asp)?sess(?:ion)?[_-]?id")
_SESSION_OF_A_ROUTE = re.compile(r"(?i)(?<=;jsessionid=)[^;/{]+")
_KIND_OF_VALUE = ("type", "name", "key")  # {"type": "password", "value": "hush"}
_PASSWORD = re.compile(r"(?i)(?:password|passwd|pwd|secret)$")
# What may stand before a placeholder and is no secret: the scheme of an authorization, or the name of a cookie.
_LABEL = re.compile(r"[A-Za-z-]{1,20} |(?:; ?)?[\w.-]{1,60}=")


class Secrets:
    """Collects the secrets of a file. `values` has the value of each variable that was introduced.

    A session's id in a query is a secret, unless it is among the `bodies` too, or among the `renamed` fields.
    `taken` has the variables that other files have introduced, with their values.
    """

    def __init__(
        self, used_variables: Iterable[str], *, bodies: str, renamed: Collection[str], taken: Mapping[str, str]
    ) -> None:
        self.values: dict[str, str] = {}
        self._taken = taken
        self._bodies = bodies
        self._renamed = renamed
        self._used_variables = set(used_variables)
        self._variable_of_secret: dict[str, str] = {}
        self._stem_counts: Counter[str] = Counter()

    def hide(self, request: Request) -> Request:
        """Return a request with `{env:NAME}` in the place of each secret that its name gives away. Raises Refusal."""
        headers = {name: self._hide_header(name, value) for name, value in request.headers.items()}
        route, question_mark, query = request.path.partition("?")
        if not any(field.startswith("path.") for field in self._renamed):
            route = _SESSION_OF_A_ROUTE.sub(lambda session: self._placeholder("jsessionid", session[0]), route)
        path = route + question_mark + urls.rewrite_parameters(query, self._hide_parameter)
        if has_form(request):
            body = urls.rewrite_parameters(request.body, self._hide_form_field)
        else:
            body = self._hide_in_body("", request.body)
        return replace(request, path=path, headers=headers, body=body)

    def copies(self, of_variables: Iterable[str]) -> Copies:
        """Return what hides the further occurrences of the secrets so far, and of those that variables have given."""
        of_fields = {form for secret in self.values.values() for form in secret_forms.forms(secret)}
        return Copies(
            of_fields=set(filter(secret_forms.is_distinctive, of_fields)),
            of_variables={form for secret in of_variables for form in secret_forms.forms(secret)},
            renamed=self._renamed,
            placeholder=self._placeholder,
        )

    def _hide_in_body(self, name: str, value: Any) -> Any:
        if isinstance(value, list):
            return [self._hide_in_body(name, member) for member in value]
        if not isinstance(value, dict):
            return self._hide_field(name, value)
        names = {key: _name_of_value(name, value) if key == "value" else key for key in value}
        return {key: self._hide_in_body(names[key], member) for key, member in value.items()}

    def _hide_header(self, name: str, value: str) -> str:
        if _SECRET_HEADER.search(name) or is_secret_parameter(name, value):
            return self._hide_value(name, value)
        return self._hide_in_url(name, value)

    def _hide_parameter(self, name: str, value: str) -> str:
        name = unquote_plus(name)
        is_session = _SESSION.fullmatch(name) and value not in self._bodies and f"query.{name}" not in self._renamed
        return self._hide_value(name, value) if is_session or is_secret_parameter(name, value) else value

    def _hide_form_field(self, name: str, value: str) -> str:
        return str(self._hide_field(unquote_plus(name), value))

    def _hide_field(self, name: str, value: Any) -> Any:
        name = name[-_NAME_CHARACTERS_MAX:]
        if type(value) is int and _PASSWORD.search(name):
            return self._hide_value(name, str(value))
        if not isinstance(value, str):
            return value
        if is_secret_field(name, value):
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
            variable = self._unused_variable(name, secret)
            self._variable_of_secret[secret] = variable
            self.values[variable] = secret
        return f"{{env:{self._variable_of_secret[secret]}}}"

    def _unused_variable(self, name: str, secret: str) -> str:
        words = re.split(r"[^A-Za-z0-9]+|(?<=[a-z])(?=[A-Z])", name[-_NAME_CHARACTERS_MAX:])
        stem = secret_variables.OF_REQUESTS + ("_".join(filter(None, words)).upper() or "SECRET")
        variable = stem
        while variable in self._used_variables or self._taken.get(variable, secret) != secret:
            self._stem_counts[stem] += 1
            variable = f"{stem}_{self._stem_counts[stem] + 1}"
        self._used_variables.add(variable)
        return variable


def _name_of_value(name: str, members: Mapping[str, Any]) -> str:
    """Return what the member `value` of an object is called: as the object or its type, if that names a secret."""
    kinds = (members.get(key) for key in _KIND_OF_VALUE)
    passwords = (kind for kind in kinds if isinstance(kind, str) and _PASSWORD.search(kind))
    is_credential = name.lower().endswith(("credential", "credentials")) or _PASSWORD.search(name)
    return next(passwords, name if is_credential else "value")
