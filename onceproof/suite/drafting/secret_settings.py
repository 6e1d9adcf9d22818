"""Keep secrets out of a draft, which is meant to be committed.

API_TOKEN=hush          API_TOKEN = "{env:API_TOKEN}"
--api-key hush          "--api-key", "{env:API_KEY}"
"""

import re
from dataclasses import replace
from functools import partial

from onceproof.harness.base import secret_parts
from onceproof.harness.model.applications import templates
from onceproof.suite.drafting.kafka_settings import words_of
from onceproof.suite.drafting.start import Start


def without_secrets(start: Start) -> tuple[Start, list[str]]:
    """Return the start with `{env:NAME}` for each secret, and the names that the user must export."""
    exported: dict[str, str] = {}

    def refer(setting: str, secret: str) -> str:
        stem = words_of(setting).upper().replace(" ", "_")
        # What stands before the = of a command line or a URL is no name, and may itself hold the secret.
        if not (stem.isascii() and stem.isidentifier()) or any(mark in setting for mark in " :/"):
            stem = "APP"
        if not secret_parts.is_secret(stem):
            stem += "_SECRET"
        name = stem
        number = 1
        while exported.get(name, start.env.get(name, secret)) != secret:
            number += 1
            name = f"{stem}_{number}"
        exported[name] = secret
        return f"{{env:{name}}}"

    def refer_in_script(script: str, secret: str) -> str:
        """Without quotes, the words after the first belong to the command."""
        is_quoted = f"'{secret}" in script or f'"{secret}' in script
        word = secret if is_quoted else re.split(r"(?<!\\);?\s", secret, maxsplit=1)[0]
        return refer("", word) + secret.removeprefix(word)

    env = {}
    for name, value in start.env.items():
        has_secret = secret_parts.in_data(value, name=name) != value
        if has_secret and name.isidentifier() and not any(templates.placeholders(value)):
            exported[name] = value
            env[name] = f"{{env:{name}}}"
        else:
            env[name] = secret_parts.in_data(value, partial(refer, name), name)
    command = []
    for before, argument in zip(("", *start.command), start.command, strict=False):
        follows_option = before.startswith("-") and "=" not in before and not argument.startswith("--")
        option = before if follows_option and " " not in before else ""
        setting = option or argument.partition("=")[0]
        hide = partial(refer_in_script, argument) if option == "-c" else partial(refer, setting)
        command.append(secret_parts.in_data(argument, hide, option))
    return replace(start, command=tuple(command), env=env), list(exported)
