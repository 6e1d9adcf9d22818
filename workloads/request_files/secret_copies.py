"""Hide a secret wherever else a request has it, under whichever name and in whichever spelling.

    cookie: JSESSIONID=made-up-7
    /orders?visit=made-up-7             /orders?visit={env:ONCEPROOF_REQUEST_VISIT}

So is a JSON Web Token, and a quoted password in a text such as a GraphQL query. Each spelling gets a variable of its
own, so the request that is sent stays the same.
"""

import re
from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from onceproof.harness.base import secret_forms, secret_parts
from onceproof.harness.episodes.requests import Request
from onceproof.workloads.request_files import json_values, urls
from onceproof.workloads.request_files.exchanges import has_form
from onceproof.workloads.request_files.placeholders import PLACEHOLDER

_LOGIN = re.compile(r"(?i)(?:login|user|user_?name|mail)$")
_QUOTED_SETTING = re.compile(r"""(?<![\w-])(?P<name>[\w-]{1,60})"?\s?[:=]\s?"(?P<value>(?:\\.|[^"\\])++)\"""")
_XML_ELEMENT = re.compile(r"<(?P<name>[\w:-]{1,60})(?:\s[^<>]{0,500})?>(?P<value>[^<>]++)(?=</)")


@dataclass(frozen=True, kw_only=True)
class Copies:
    """`placeholder` returns what stands for a secret that was found under a name.

    `of_fields` are the forms of the secrets that were found by their names, and `of_variables` those that came from
    variables. The fields that a description has `renamed` are ids, and stay.
    """

    of_fields: Collection[str]
    of_variables: Collection[str]
    renamed: Collection[str]
    placeholder: Callable[[str, str], str]

    def hide(self, request: Request) -> Request:
        """Return a request with `{env:NAME}` in the place of each copy. Raises Refusal."""
        headers = {name: self._in_field("headers", name, value) for name, value in request.headers.items()}
        route, question_mark, query = request.path.partition("?")
        route = self._in_text("path", route)
        query = urls.rewrite_parameters(query, partial(self._in_field, "query"))
        if has_form(request):
            body = urls.rewrite_parameters(request.body, partial(self._in_field, "value"))
        elif isinstance(request.body, str):
            body = self._in_text("value", request.body)
        else:
            body = json_values.rewrite_leaves(request.body, partial(self._in_field, "value"))
        return replace(request, path=route + question_mark + query, headers=headers, body=body)

    def _in_text(self, part: str, text: str) -> str:
        """Any word of a path or of a plain text may be the one that is renamed."""
        is_renamed = any(path.partition(".")[0] == part for path in self.renamed)
        return text if is_renamed else self._hidden("secret", text)

    def _in_field(self, part: str, name: str, value: Any) -> Any:
        if not isinstance(value, str):
            return value
        if any(path.startswith(f"{part}.") and path.endswith(f".{name}") for path in self.renamed):
            return value
        if _LOGIN.search(name) and value in self.of_fields and value not in self.of_variables:
            return value  # it equals the password, and each copy needs a login of its own
        return self._hidden(name, value)

    def _hidden(self, name: str, text: str) -> str:
        def variable(found: re.Match[str]) -> str:
            return self.placeholder(name, found[0])

        forms = {*self.of_fields, *self.of_variables}
        text = _around_placeholders(text, lambda piece: secret_parts.JWT.sub(variable, piece))
        text = _around_placeholders(text, lambda piece: secret_forms.replace(forms, variable, piece))
        for setting in (_QUOTED_SETTING, _XML_ELEMENT):
            text = setting.sub(self._without_value, text)
        return text

    def _without_value(self, setting: re.Match[str]) -> str:
        name = setting["name"]
        value = setting["value"]
        if not secret_parts.is_secret_field(name, value) or PLACEHOLDER.search(value) or value in ("true", "false"):
            return setting[0]
        before = setting.string[setting.start() : setting.start("value")]
        after = setting.string[setting.end("value") : setting.end()]
        return before + self.placeholder(name, value) + after


def _around_placeholders(text: str, change: Callable[[str], str]) -> str:
    pieces = re.split(f"({PLACEHOLDER.pattern})", text)
    return "".join(piece if index % 2 else change(piece) for index, piece in enumerate(pieces))
