"""The samples, names and answers with which drawn applications go through `init`."""

import pytest

from onceproof.suite.drafting.questions import Question, Setting
from onceproof.suite.drafting.start import with_placeholders
from tests.drawn.from_samples import NEEDS_QUERY, Attempt, lacks_of
from tests.drawn.names import renamed
from tests.drawn.owner import Owner
from tests.drawn.samples import meant_to_cause_nothing
from tests.drawn.shapes import SHAPES


@pytest.mark.parametrize("number", range(32))
def test_init_takes_the_samples_and_settings_as_they_were_drawn(number, tmp_path):
    owner = Owner.of(0, number)
    own_names = {outer: own for own, outer in owner.names.fields.items()}
    records = [record for samples in owner.export_samples(tmp_path) for record in samples.records]
    read = [(record.key, renamed(record.value, own_names)) for record in records]
    assert read == [(sample.key, sample.value) for sample in owner.samples]
    start = owner.install(tmp_path / "program")
    assert with_placeholders(start) == start


@pytest.mark.parametrize("shape", SHAPES)
def test_an_owner_excuses_no_sample_that_should_have_an_effect(shape):
    owner = Owner.of(0, 2 * list(SHAPES).index(shape) + 1)
    idle = meant_to_cause_nothing(shape, owner.samples)
    assert len(idle) == {"filter": 2, "dedup": 2, "inner-join": 4, "outer-join": 3}.get(shape, 0)
    for number in range(1, 7):
        setting = Setting(("episodes",), "without_effect", [*idle, number])
        assert owner.answer(Question(name="without-effect", text="", if_yes=[setting])) == (number in idle)
    assert not owner.answer(Question(name=owner.names.target, text="", if_yes=[]))


def test_a_false_verdict_and_a_fifth_query_fail():
    four = dict.fromkeys(range(4), Attempt(NEEDS_QUERY, ""))
    assert lacks_of(four) == []
    more = {4: Attempt(NEEDS_QUERY, ""), 5: Attempt("valid", "", "FALSE VALID")}
    assert lacks_of(four | more) == ["5: FALSE VALID", "5 need a query"]


def test_unknown_verdicts_alone_do_not_pass():
    assert lacks_of({0: Attempt("unknown", "")}) == ["most verdicts are unknown"]
