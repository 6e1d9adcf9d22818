"""What `init` drafts from recorded trials. `test_init.py` has the trials themselves."""

import os
import shutil
import sys
import tomllib

import pytest

from onceproof.suite.drafting import draft, samples
from onceproof.suite.drafting.questions import Answers
from onceproof.suite.drafting.start import Start
from onceproof.suite.execution.runner import Runner
from tests.chaos.test_init import ROOT, block
from tests.drawn.owner import Owner

pytestmark = pytest.mark.replayed
SEED = 20270102


@pytest.fixture
def observed(recording, chaos_clusters, tmp_path):
    def observe(start, given):
        for path in start.folder.iterdir():
            os.utime(path, (0, 0))  # a file that is newer than the trial counts as the program's state
        if recording.is_live:
            runner = Runner(folder=tmp_path / "trial", shared_clusters=chaos_clusters)
            recording.keep(draft.observe(runner, start, list(given), tmp_path))
        return recording.value()

    return observe


def test_the_page_has_the_draft_of_its_program(observed, tmp_path):
    (shop := tmp_path / "shop").mkdir()
    shutil.copy(ROOT / "docs" / "examples" / "totals.py", shop)
    (shop / "orders.jsonl").write_text(block("json"))
    seen = observed(Start(command=(sys.executable, "totals.py"), folder=shop), [samples.of_file(shop / "orders.jsonl")])
    drafted = tomllib.loads(draft.write(seen, shop / "chaos", Answers(), print).text)
    drafted["app"]["command"][0] = "python"
    assert drafted == tomllib.loads(block("toml"))


@pytest.mark.parametrize(
    ("number", "shape", "left_open"),
    [(3, "filter", []), (6, "last-value", []), (12, "inner-join", []), (14, "outer-join", ["without-effect"])],
)
def test_a_drawn_program_leaves_only_the_questions_that_need_a_query(observed, tmp_path, number, shape, left_open):
    owner = Owner.of(SEED, number)
    assert owner.drawn.shape == shape
    seen = observed(owner.install(tmp_path / "program"), owner.export_samples(tmp_path))
    drafted = draft.write(seen, tmp_path, Answers(ask=owner.answer), print)
    assert ([each.name for each in drafted.questions], drafted.refusal) == (left_open, "")
    assert left_open or drafted.judgement[0].endswith("copies of your samples had the expected effects.")
    tables = tomllib.loads(drafted.text)
    assert set(tables["inputs"]) == set(owner.names.sources)
    assert owner.names.target in tables["outputs"]
    assert tables["app"].get("transactional", True) == (owner.drawn.position == "transaction")


def test_an_api_that_publishes_its_rows_is_not_taken_for_a_mirror(observed, tmp_path):
    shop = shutil.copytree(ROOT / "applications" / "shop", tmp_path / "shop")
    requests = samples.of_request_file(shop / "orders.http", name="", route="")
    seen = observed(Start(command=(sys.executable, "dual_write.py"), folder=shop), [requests])
    drafted = draft.write(seen, shop / "chaos", Answers(yes=["*.repeats"]), print)
    assert drafted.questions == []
    assert "mirrors" not in tomllib.loads(drafted.text)["outputs"]["placed"]
