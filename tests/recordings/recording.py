"""The recording of one test: at most one folder that can be judged, and one value."""

import json
import re
from pathlib import Path
from types import SimpleNamespace

import pytest

from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import history, manifest
from onceproof.run.spark_turn import outlive_call
from onceproof.verifiers.judge import judge
from tests.recordings import archives

_VALUE = "value.pickle"
# These tables change nothing in a run, so a replay takes today's.
_ONLY_JUDGED = {"about", "bug", "expect"}


def names_of(item):
    """Return the archive of a test, and the name of its recording there."""
    given = item.get_closest_marker("replayed").args
    own = re.sub(r"[^\w.@-]+", "-", item.name.removeprefix("test_")).strip("-")
    return item.path.stem.removeprefix("test_"), given[0] if given else own


def _changes(recorded, wanted, where):
    """Yield each value that the test now has otherwise than its recording."""
    if isinstance(recorded, dict) and isinstance(wanted, dict):
        for key in sorted(recorded.keys() | wanted):
            yield from _changes(recorded.get(key), wanted.get(key), f"{where}.{key}")
    elif recorded != wanted and (recorded, wanted) != ({}, None):  # a plan spells out an empty table
        yield f"{where} was {recorded}, and is {wanted}"


class Recording:
    """If it `is_live`, the test runs on a cluster and `files` is filled. Otherwise `files` comes from the archive."""

    def __init__(self, item, work):
        self.archive, self.name = names_of(item)
        self.is_live = item.config.option.renew
        self._work = work
        self._remedy = f"`make recordings ONLY={item.originalname}` records it"
        stored = {} if self.is_live else archives.read(self.archive)
        own = f"{self.name}/"
        self.files = {path.removeprefix(own): data for path, data in stored.items() if path.startswith(own)}
        if not self.is_live and not self.files:
            pytest.fail(f"this test has no recording; {self._remedy}", pytrace=False)

    def keep(self, value):
        self.files[_VALUE] = archives.pickled(value, self._work)

    def value(self):
        return archives.unpickled(self.files[_VALUE], self._work)

    def keep_folder(self, folder):
        assert "results.json" not in self.files, "a replayed test can have only one run"
        self.files |= archives.evidence(folder)

    def folder(self):
        """Write the recorded folder without its verdict, and return it."""
        folder = self._work / "replayed"
        for path in self.files.keys() - {_VALUE, "results.json"}:
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / path).write_bytes(self.files[path])
        manifest.seal(folder)
        return folder

    def take_over(self, chaos):
        """Let the fixture `chaos` return the recorded run. A new recording is judged as its replays will be."""
        start_live = chaos.start

        def start(given):
            loaded = scenario.load(given) if isinstance(given, Path) else given
            if self.is_live:
                run = start_live(given)
                run.all()
                self.keep_folder(run.folder)
            outlive_call()
            chaos.started = True
            chaos.folder = self._folder_of(loaded)
            events = SimpleNamespace(events=lambda: history.read(chaos.folder / "history.jsonl"))
            return SimpleNamespace(folder=chaos.folder, history=events, all=lambda _=None: judge(chaos.folder))

        chaos.start = start

    def _folder_of(self, loaded):
        folder = self.folder()
        recorded = self._tables(plan.read(folder / "plan.json").scenario)
        wanted = self._tables(loaded)
        todays = {key: wanted[key] for key in _ONLY_JUDGED}
        if changes := "; ".join(_changes(recorded | todays, wanted, "scenario")):
            pytest.fail(f"the recording is outdated: {changes}; {self._remedy}", pytrace=False)
        planned = json.loads(self.files["plan.json"])
        planned["scenario"] |= todays
        (folder / "plan.json").write_text(json.dumps(planned))
        manifest.seal(folder)
        return folder

    def _tables(self, described):
        return json.loads(archives.portable(described.model_dump_json(), self._work))
