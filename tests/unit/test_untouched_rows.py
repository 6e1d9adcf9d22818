"""A run's folder has no table that neither the program nor the verdict has to do with."""

import time

import pytest

from onceproof.harness.episodes import untouched
from onceproof.harness.episodes.evidence import Measurement
from onceproof.harness.episodes.fields import Step
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.standard import Moments
from onceproof.harness.record.written import Written

RENAMING = Renaming([Step(source="orders", record={"key": "17", "value": None})], [("orders", "key")], 400_000_000)
PRODUCT = "fcc9e97f-6a4b-4989-89d4-59c502eee0ab"


def look(episodes, token="of another project"):
    rows = {
        "charges": [{"ref": RENAMING.mark(episode), "product": PRODUCT} for episode in range(episodes)],
        "products": [{"id": PRODUCT}],
        "payroll/staff": [{"token": token}],
    }
    return [Written(name=name, items=items, is_table=True) for name, items in rows.items()]


@pytest.mark.parametrize(
    ("last", "queries", "is_stored"),
    [
        pytest.param(look(109), [], False, id="untouched"),
        pytest.param(look(109, "changed after a fault"), [], True, id="changed"),
        pytest.param(look(109), ["SELECT * FROM payroll_staff"], True, id="queried"),
    ],
)
def test_an_unchanged_table_is_stored_only_if_it_explains_ids_or_is_queried(last, queries, is_stored):
    moments = Moments(before=look(0), beginnings=look(104), whole=look(104))
    measurement = Measurement(renaming=RENAMING, began_s=time.time(), moments=moments, episodes=104)
    smaller, stored = untouched.left_out(measurement, last, Promises(), queries)
    for tables in (stored, smaller.moments.before, smaller.moments.whole):
        assert [table.name for table in tables] == ["charges", "products", *["payroll/staff"] * is_stored]
