"""A row leads to its episode in whichever usual form it has its id. Totals would let a loss cancel a duplicate."""

import base64
import uuid
from urllib.parse import quote

import pytest

from onceproof.harness.codecs.id_spellings import IdSpellings
from onceproof.harness.episodes.fields import Step
from onceproof.harness.episodes.renaming import Renaming
from tests.simulated import Service, per_record

DRAWN = "fcc9e97f-6a4b-4989-89d4-59c502eee0ab"
TYPED = "00000000-0000-0000-0000-000000000001"


def of_java(data):
    return data[7::-1] + data[:7:-1]


FORMS = {
    "bytes": lambda given: given.bytes,
    "java": lambda given: of_java(given.bytes),
    "dotnet": lambda given: given.bytes_le,
    "mysql": lambda given: given.bytes[6:8] + given.bytes[4:6] + given.bytes[:4] + given.bytes[8:],
    "dotnet as text": lambda given: str(uuid.UUID(bytes=given.bytes_le)).upper(),
    "base64": lambda given: base64.b64encode(given.bytes).decode(),
    "base64 in a key": lambda given: "order:" + base64.urlsafe_b64encode(given.bytes).decode().rstrip("="),
    "bytes in a key": lambda given: b"order:" + given.bytes + b":paid",
}
LOST_AND_REPEATED = {("charges", "lost"), ("charges", "duplicate")}


def service_that_stores(folder, given, spelled, columns="ref, cents int"):
    def handle(world, order):
        world.sql("INSERT INTO charges (ref, cents) VALUES (?, ?)", spelled(order["id"]), order["cents"])

    service = Service(folder, f"CREATE TABLE charges ({columns})", per_record(handle))
    service.draft([{"key": str(given), "value": {"id": given, "cents": 250}}])
    assert not service.questions
    assert service.verdict() == set()
    return service


def drops_one_and_repeats_another(world, batch):
    world.deliver([*batch[1:], batch[-1]])


@pytest.mark.sampled(4)
@pytest.mark.parametrize("given", [DRAWN, TYPED])
@pytest.mark.parametrize("form", FORMS)
def test_a_uuid(tmp_path, given, form):
    service = service_that_stores(tmp_path, given, lambda text: FORMS[form](uuid.UUID(text)))
    assert service.verdict(drops_one_and_repeats_another) == LOST_AND_REPEATED


@pytest.mark.parametrize("order", ["big", "little"])
def test_a_number_in_eight_bytes(tmp_path, order):
    service = service_that_stores(tmp_path, 17, lambda number: number.to_bytes(8, order))
    assert service.verdict(drops_one_and_repeats_another) == LOST_AND_REPEATED


@pytest.mark.parametrize("given", ["c-17", 17001, DRAWN])
@pytest.mark.parametrize("prefix", ["", "Order:"])
def test_the_text_of_an_id_in_base64(tmp_path, given, prefix):
    service = service_that_stores(tmp_path, given, lambda sent: base64.b64encode(f"{prefix}{sent}".encode()).decode())
    assert service.verdict(drops_one_and_repeats_another) == LOST_AND_REPEATED


def test_rows_whose_unique_column_is_null_are_not_one_row(tmp_path):
    service = service_that_stores(tmp_path, DRAWN, str, "ref, cents int, refund text UNIQUE")
    assert service.verdict(drops_one_and_repeats_another) == LOST_AND_REPEATED


def test_what_was_never_sent_stays_as_it_is():
    spellings = IdSpellings([DRAWN])
    unsent = of_java(uuid.UUID(DRAWN[:-9] + "400000016").bytes)
    for text in (unsent.hex(), unsent.decode("latin-1"), str(uuid.uuid4()), "A" * 22, "Yy0xNw==", "\0" * 8, "Zoë"):
        assert spellings.usual(text, range(400_000_000, 400_000_016)) == text


EIGHT_BYTES = {
    "as it came": lambda data: base64.b64encode(data).decode(),
    "in a key": lambda data: "span:" + base64.urlsafe_b64encode(data).decode(),
    "in a path": lambda data: f"spans/x{quote(base64.b64encode(data), safe='')}",
    "bytes": bytes,
    "digits": bytes.hex,
    "signed": lambda data: int.from_bytes(data, signed=True),
    "little-endian": lambda data: int.from_bytes(data, "little", signed=True),
    "unsigned": lambda data: str(int.from_bytes(data)),
}


@pytest.mark.parametrize("form", EIGHT_BYTES)
def test_an_id_of_eight_bytes(tmp_path, form):
    service = service_that_stores(tmp_path, "h+VKS6bpE4U=", lambda text: EIGHT_BYTES[form](base64.b64decode(text)))
    assert service.verdict(drops_one_and_repeats_another) == LOST_AND_REPEATED


@pytest.mark.parametrize("form", ["bytes", "signed", "as it came"])
def test_an_id_of_sixteen_digits(tmp_path, form):
    service = service_that_stores(tmp_path, "86154a4ba6e91385", lambda text: EIGHT_BYTES[form](bytes.fromhex(text)))
    assert service.verdict(drops_one_and_repeats_another) == LOST_AND_REPEATED


def test_an_id_in_base64_that_another_value_contains_is_renamed_with_it():
    step = Step(source="in", record={"value": {"id": "TR4AwNuQENs=", "link": "orders/TR4AwNuQENs="}})
    copy = Renaming([step], [("in", "value.id"), ("in", "value.link")], 400_000_000).copy(step, 0, {})["value"]
    assert copy["link"] == f"orders/{copy['id']}" != step.record["value"]["link"]


@pytest.mark.parametrize(
    "spelled", [bytes, bytes.hex, EIGHT_BYTES["in a path"], lambda data: int.from_bytes(data[8:], signed=True)]
)
def test_an_id_of_sixteen_bytes(tmp_path, spelled):
    given = base64.b64encode(uuid.UUID(DRAWN).bytes).decode()
    service = service_that_stores(tmp_path, given, lambda text: spelled(base64.b64decode(text, validate=True)))
    assert service.verdict(drops_one_and_repeats_another) == LOST_AND_REPEATED
