"""What the owner of a drawn API gives to `init`, and answers. No answer depends on the mistake."""

import json
import random
import sys
from dataclasses import asdict, dataclass

from onceproof.suite.drafting.samples import of_request_file
from onceproof.suite.drafting.start import Start
from tests.drawn.apis.drawing import DrawnApi, draw
from tests.drawn.apis.names import ApiNames, draw_names
from tests.drawn.apis.samples import Sample, draw_samples, file_text
from tests.drawn.apis.truth import truth_of
from tests.drawn.owner import launcher_of
from tests.drawn.truth import entries_in

_DATABASES = {"postgresql": "{database}", "sqlite": "{database_file}"}


@dataclass(frozen=True, kw_only=True)
class ApiOwner:
    drawn: DrawnApi
    names: ApiNames
    samples: list[Sample]

    @classmethod
    def of(cls, seed, number):
        drawn = draw(seed, number)
        dice = random.Random(f"api samples {seed}:{number}")
        names = draw_names(dice)
        return cls(drawn=drawn, names=names, samples=draw_samples(dice, drawn, names))

    def export_samples(self, folder):
        """Write the file of requests, and yield it as `--sample FILE` reads it."""
        path = folder / f"session.{self.drawn.samples}"
        path.write_text(file_text(self.samples, self.drawn, self.names))
        yield of_request_file(path, name="", route="")

    def install(self, folder):
        """Put the program into a new folder, and return how it is started."""
        folder.mkdir()
        (folder / "app.py").write_text(launcher_of("tests.drawn.apis.program"))
        design = {"drawn": asdict(self.drawn), "names": asdict(self.names)}
        (folder / "design.json").write_text(json.dumps(design, indent=2))
        environment = {"BOOTSTRAP": "{bootstrap}", "GROUP": "drawn-audit"}
        receipts = [f"{self.names.topic}.headers.receipt"]  # they exist only for the test's truth
        if self.drawn.database:
            environment["DATABASE"] = _DATABASES[self.drawn.database]
            receipts.append(self.names.tables["journal"])
        return Start(
            command=(sys.executable, "app.py", "design.json"),
            env=environment,
            folder=folder,
            instances=self.drawn.instances,
            idempotent=bool(self.drawn.idempotence),
            waivers=tuple(receipts),
        )

    def answer(self, question):
        """Return whether the design intends what `init` saw. Its topic may repeat, and nothing else may differ."""
        return question.name in (f"{self.names.topic}.repeats", "late-work")

    @property
    def short_load(self):
        """The rate stays the one that `init` has measured."""
        return {"records": 60}

    @property
    def fault(self):
        """The fault of the battery's plan of that name."""
        plan, _, table = self.drawn.plan.partition(":")
        output = self.names.tables["entities"] if table else self.names.topic
        refusal = {"name": "fail-output", "output": output, "mode": "refused"}
        if not table:
            refusal = {"name": "refuse-writes", "topic": output}
        faults = {
            "kill-before-write": {"name": "hold-outputs", "output": output},
            "refuse-writes": refusal | {"lasts_s": 3},
            "answer-lost": {"name": "fail-output", "output": output, "mode": "answer-lost", "lasts_s": 1},
            "kill-worker": {"name": "kill-worker", "target": "worker-0", "lasts_s": 0.3},
            "hang-up": {"name": "disturb-requests", "mode": "hang-up"},
            "repeat-requests": {"name": "disturb-requests", "mode": "repeat", "requests": 60},
        }
        return faults[plan] | {"at_s": 1.5}

    def read_truth(self, folder):
        return truth_of(self.drawn, entries_in(folder, "worker-*.log"))
