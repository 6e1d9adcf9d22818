"""Take the secrets of the samples out of a row, a record or a response, and leave all other data as it is.

With the password 1234, and the header `Authorization: Bearer s3cr3t-t0ken`:

    {"login": "user-400001234", "password": "1234", "cents": 1234, "note": "sent by s3cr3t-t0ken"}
    {"login": "user-400001234", "password": "***",  "cents": 1234, "note": "sent by ***"}

A distinctive secret is hidden anywhere, and any other where it is a word of its own (`secret_forms`). Some are
*ambiguous* even then: a short number, which a sequence or a total may reach; a text of up to three characters; and a
text that the samples also send openly, as when login and password are both `admin`. These are hidden only under the
name with which a sample sends them, or under one such as `password` or `pin`. So each episode gets the same result.
"""

import base64
import re
from collections.abc import Mapping, Sequence
from decimal import Decimal
from functools import lru_cache
from typing import Any

from onceproof.harness.base import secret_forms, secret_parts
from onceproof.harness.base.secret_parts import HIDDEN
from onceproof.harness.codecs.encoders import json_text
from onceproof.harness.episodes import requests
from onceproof.harness.episodes.fields import Step, json_in_base64, list_fields, nested_json

_WORD_MIN = 4
_BYTEA = re.compile(r"\\x(?:[0-9a-f]{2})+")
_BASIC = re.compile(r"(?i)(?<=\bbasic )[A-Za-z0-9+/]{4,}=*")
_OF_A_CREDENTIAL = re.compile(r"(?i)(?:^|[\W_])(?:pin|pin_?code|passcode|otp|cvv|cvc|auth|bearer|cookie)$")
_OF_ANY_DATA = re.compile(r"|.*id|key|value|body")
_NAME_BEFORE = re.compile(r"""(?:(?P<user>://[^/\s:]*:)|(?P<name>[A-Za-z][\w.-]*)[\\"']*\s*[:=>]?\s*[\\"']*)\Z""")
_NAME_CHARACTERS_MAX = 80


class Secrecy:
    """The secrets that some steps send, as the variables of this process have them."""

    def __init__(self, steps: Sequence[Step]) -> None:
        self._forms = {form for secret in requests.secrets(steps) for form in secret_forms.forms(secret)}
        fields = [(path, str(value)) for step in steps for path, value in list_fields(step.record)]
        sent_openly = "\n".join(text for _, text in fields if "{env:" not in text)
        self._ambiguous = {form for form in self._forms if _is_ambiguous(form, sent_openly)}
        names = (_letters(path.rpartition(".")[2]) for path, text in fields if "{env:" in text)
        self._names = {name for name in names if not _OF_ANY_DATA.fullmatch(name)}
        self._distinctive = set(filter(secret_forms.is_distinctive, self._forms - self._ambiguous))
        self._is_secret_name = lru_cache(maxsize=10_000)(self._names_a_secret)

    def hide(self, content: Any) -> Any:
        """Return nested mappings, lists, text and bytes with `***` for each secret. Hiding twice changes no more.

        The names of a row's columns stay. A text that spells JSON, also in Base64, still does afterwards.
        """
        if not self._forms:
            return content
        if isinstance(content, Mapping):
            return {name: self._in_value(member, str(name)) for name, member in content.items()}
        return self._in_value(content, None)

    def _in_value(self, value: Any, name: str | None) -> Any:
        if isinstance(value, str):
            return self._in_text(value, name)
        if isinstance(value, Mapping):
            return self._in_mapping(value)
        if isinstance(value, list):
            return [self._in_value(member, name) for member in value]
        if isinstance(value, tuple):
            return tuple(self._in_value(member, name) for member in value)
        if isinstance(value, bytes):
            return self._in_bytes(value, name)
        is_number = type(value) in (int, Decimal)
        return HIDDEN if is_number and self._is_secret(str(value), name or "") else value

    def _in_mapping(self, mapping: Mapping[Any, Any]) -> dict[Any, Any]:
        hidden: dict[Any, Any] = {}
        for name, member in mapping.items():
            shown_name = self._in_name(name) if isinstance(name, str) else name
            while shown_name in hidden:  # two names were secrets
                shown_name += "*"
            hidden[shown_name] = self._in_value(member, str(name))
        return hidden

    def _in_name(self, name: str) -> str:
        """The field `password` keeps its name, also if that word is the password."""
        return secret_forms.replace(self._distinctive, lambda _: HIDDEN, name)

    def _in_bytes(self, data: bytes, name: str | None) -> bytes:
        return self._in_text(data.decode(errors="surrogateescape"), name).encode(errors="surrogateescape")

    def _in_text(self, text: str, name: str | None) -> str:
        if self._is_secret(text, name):
            return HIDDEN
        if (document := nested_json(text)) is not None:
            hidden = self._in_value(document, name or "")
            return text if hidden == document else json_text(hidden)
        if document := json_in_base64(text):
            hidden = self._in_value(document, name or "")
            return text if hidden == document else base64.b64encode(json_text(hidden).encode()).decode()
        if _BYTEA.fullmatch(text):
            return "\\x" + self._in_bytes(bytes.fromhex(text[2:]), name).hex()
        text = _BASIC.sub(self._without_password, text)
        while (shorter := secret_forms.replace(self._forms, self._replacement, text)) != text:
            text = shorter  # a word may end where a secret was
        return text

    def _is_secret(self, value: str, name: str | None) -> bool:
        return value in self._forms and (value not in self._ambiguous or name is None or self._is_secret_name(name))

    def _without_password(self, encoded: re.Match[str]) -> str:
        password = secret_forms.basic_credentials(encoded[0]).partition(":")[2]
        return HIDDEN if password in self._forms else encoded[0]

    def _replacement(self, found: re.Match[str]) -> str:
        if found[0] not in self._ambiguous:
            return HIDDEN
        before = _NAME_BEFORE.search(found.string, max(0, found.start() - _NAME_CHARACTERS_MAX), found.start())
        return HIDDEN if before and (before["user"] or self._is_secret_name(before["name"])) else found[0]

    def _names_a_secret(self, name: str) -> bool:
        return _letters(name) in self._names or secret_parts.is_secret(name) or bool(_OF_A_CREDENTIAL.search(name))


def _is_ambiguous(form: str, sent_openly: str) -> bool:
    is_short_number = secret_forms.is_number(form) and not secret_forms.is_distinctive(form)
    return is_short_number or len(form) < _WORD_MIN or secret_forms.occurs(form, sent_openly)


def _letters(name: str) -> str:
    """Return a name so that `doorCode` equals `door_code`."""
    return re.sub(r"[\W\d_]", "", name).lower()
