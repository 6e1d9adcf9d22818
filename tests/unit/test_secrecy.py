"""Outputs lose the secrets of the samples, and nothing else."""

import base64
import json
import random
import uuid
from decimal import Decimal
from urllib.parse import quote, quote_plus

import pytest

from onceproof.harness.episodes import requests
from onceproof.harness.episodes.requests import Request
from onceproof.harness.episodes.secrecy import Secrecy

AWKWARD = 'p&ss "wörd"/9'


def in_base64(text):
    return base64.b64encode(text.encode()).decode()


@pytest.fixture
def secrecy_of(monkeypatch):
    def make(secret, **sent_openly):
        monkeypatch.setenv("OF_THE_SAMPLE", secret)
        body = {"doorCode": "{env:OF_THE_SAMPLE}", **sent_openly}
        return Secrecy(requests.as_steps("api", [Request(method="POST", path="/users", headers={}, body=body)]))

    return make


def test_without_secrets_a_row_is_not_even_copied():
    row = {"password": "hush"}
    assert Secrecy([]).hide(row) is row


@pytest.mark.parametrize(
    "value",
    [
        1234,
        "1234",
        b"1234",
        Decimal("12.1234"),
        "user-400001234",
        "order-1234",
        "2027-01-04T10:00:00.1234Z",
        "fcc9e97f-1234-4989-89d4-59c502eee0ab",
        "paid 1234 cents",
        '{"cents":  1234}',
        in_base64('{"id":  "1234"}'),
    ],
)
def test_a_short_number_stays_in_ids_times_and_amounts(secrecy_of, value):
    assert secrecy_of("1234").hide({"key": value}) == {"key": value}


def test_no_drawn_id_is_changed(secrecy_of):
    dice = random.Random(1)
    ids = [str(uuid.UUID(int=dice.getrandbits(128))) for _ in range(5_000)]
    for secret in (ids[0][9:13], ids[1][:4], ids[2][-6:]):
        assert secrecy_of(secret).hide({"password": ids}) == {"password": ids}


@pytest.mark.parametrize(
    ("row", "hidden"),
    [
        ({"password": "1234"}, {"password": "***"}),
        ({"door_code": 1234}, {"door_code": "***"}),
        ({"value": {"pin": [b"1234"]}}, {"value": {"pin": [b"***"]}}),
        ({"url": "/login?id=1234&password=1234"}, {"url": "/login?id=1234&password=***"}),
        ({"url": "amqp://ann:1234@broker"}, {"url": "amqp://ann:***@broker"}),
        ({"caller": f"Basic {in_base64('ann:1234')}"}, {"caller": "Basic ***"}),
        ("1234", "***"),
    ],
)
def test_a_short_number_is_hidden_where_it_is_the_secret(secrecy_of, row, hidden):
    secrecy = secrecy_of("1234")
    assert secrecy.hide(row) == hidden
    assert secrecy.hide(hidden) == hidden


def test_a_word_is_hidden_only_where_it_stands_alone(secrecy_of):
    row = {"test": "test", "value": {"test": "sent with test.", "ids": "test-17 latest test@example.com"}}
    hidden = {"test": "***", "value": {"test": "sent with ***.", "ids": "test-17 latest test@example.com"}}
    assert secrecy_of("test").hide(row) == hidden


def test_a_login_that_equals_the_password_stays(secrecy_of):
    secrecy = secrecy_of("admin", login="admin")
    assert secrecy.hide({"login": "admin", "pw": "admin"}) == {"login": "admin", "pw": "***"}


@pytest.mark.parametrize(
    "form", [AWKWARD, quote(AWKWARD), quote_plus(AWKWARD), json.dumps(AWKWARD)[1:-1], in_base64(AWKWARD)]
)
def test_a_secret_is_hidden_however_it_is_spelled(secrecy_of, form):
    assert secrecy_of(AWKWARD).hide({"note": f"got{form}!"}) == {"note": "got***!"}


@pytest.mark.parametrize("user", ["a", "an", "ann"])
def test_a_secret_is_hidden_inside_longer_base64(secrecy_of, user):
    hidden = secrecy_of("correct-horse").hide(in_base64(f"{user}:correct-horse:17"))
    assert "***" in hidden
    assert len(hidden) < 16


@pytest.mark.parametrize(
    ("secret", "part"),
    [
        ("Bearer s3cr3t", "s3cr3t"),
        (f"Basic {in_base64('ann:hush')}", "hush"),
        ("theme=dark; JSESSIONID=made-up", "made-up"),
    ],
)
def test_the_part_that_a_program_takes_out_of_a_header_is_hidden(secrecy_of, secret, part):
    assert secrecy_of(secret).hide({"row": [secret, part, "ann", "dark"]}) == {"row": ["***", "***", "ann", "dark"]}


def test_encoded_json_can_still_be_decoded(secrecy_of):
    document = json.dumps({"id": 400001234, "by": AWKWARD, AWKWARD: 1})
    secrecy = secrecy_of(AWKWARD)
    hidden = secrecy.hide({"text": document, "base64": in_base64(document), "bytea": f"\\x{document.encode().hex()}"})
    for encoded in (hidden["text"], base64.b64decode(hidden["base64"]), bytes.fromhex(hidden["bytea"][2:])):
        assert json.loads(encoded) == {"id": 400001234, "by": "***", "***": 1}
    assert secrecy.hide(hidden) == hidden


def test_a_secret_that_is_json_in_base64_is_not_opened(secrecy_of):
    secret = in_base64('{"user": "ann", "proof": "made-up"}')
    assert secrecy_of(secret).hide({"caller": secret}) == {"caller": "***"}


def test_bytes_that_are_no_text_stay(secrecy_of):
    assert secrecy_of("correct-horse").hide({"value": b"\xff\x00correct-horse\xfe"}) == {"value": b"\xff\x00***\xfe"}
