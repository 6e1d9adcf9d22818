"""What the owner of a drawn application gives to `init`, and answers. No answer depends on the mistake."""

import json
import random
import sys
from dataclasses import dataclass

from onceproof.suite.drafting import samples as sample_files
from onceproof.suite.drafting.start import Start
from tests.drawn.descriptions import ROOT, arguments_of, fault_of, keeps_files
from tests.drawn.drawing import Drawn, draw
from tests.drawn.names import Names, draw_names, renamed
from tests.drawn.samples import draw_samples, meant_to_cause_nothing
from tests.drawn.shapes import Input
from tests.drawn.truth import entries_in, truth_of

_SINKS = ("topic", "postgresql")  # `init` refuses the placeholder of a Delta table


def launcher_of(module):
    """The program works in a folder of its own, or `init` would take any change in the checkout for its state."""
    return f"""import sys
sys.path.insert(0, {str(ROOT)!r})
from {module} import main
main(*sys.argv[1:])
"""


@dataclass(frozen=True, kw_only=True)
class Owner:
    drawn: Drawn
    names: Names
    samples: list[Input]

    @classmethod
    def of(cls, seed, number):
        drawn = draw(seed, number, _SINKS)
        dice = random.Random(f"samples {seed}:{number}")
        samples = draw_samples(dice, drawn.shape)
        names = draw_names(dice, inputs=len({sample.side for sample in samples}))
        return cls(drawn=drawn, names=names, samples=samples)

    def export_samples(self, folder):
        """Write a file for each input, and yield it as `--sample TOPIC=FILE` reads it."""
        for side, topic in enumerate(self.names.sources):
            own = [sample for sample in self.samples if sample.side == side]
            records = [{"key": sample.key, "value": renamed(sample.value, self.names.fields)} for sample in own]
            path = folder / f"{topic}.jsonl"
            path.write_text("".join(f"{json.dumps(record)}\n" for record in records))
            yield sample_files.of_file(path, topic=topic)

    def install(self, folder):
        """Put the program into a new folder, and return how it is started."""
        folder.mkdir()
        (folder / "app.py").write_text(launcher_of("tests.drawn.program"))
        is_promised = self.drawn.sink != "topic"  # `init` asks only about the guarantee of a topic
        return Start(
            command=(sys.executable, "app.py", *arguments_of(self.drawn)),
            env=self._environment(),
            folder=folder,
            guarantee=self.drawn.guarantee if is_promised else "exactly-once",
            is_promised=is_promised,
            waivers=self._receipts(),
        )

    def _environment(self):
        environment = self.names.environment | {"BOOTSTRAP": "{bootstrap}", "GROUP": "drawn-readers"}
        if self.drawn.sink == "postgresql":
            environment["DATABASE"] = "{database}"
        if self.drawn.position == "transaction":
            environment["TRANSACTIONAL_ID"] = "drawn-writer"
        if keeps_files(self.drawn):
            environment["STATE"] = "{state}"
        return environment

    def _receipts(self):
        """Return what exists only for the test's truth. A table of offsets is left for `init` to ask about."""
        if self.drawn.sink == "topic":
            return (f"{self.names.target}.headers.receipt",)
        return () if self.drawn.position == "sink" else (self.names.journal,)

    def answer(self, question):
        """Return whether the design intends what `init` saw; None if neither answer is true."""
        output = question.name.partition(".")[0]
        if question.name == "without-effect":
            return set(question.if_yes[0].value) <= set(meant_to_cause_nothing(self.drawn.shape, self.samples))
        if question.name == f"{self.names.target}.repeats":
            return self.drawn.guarantee == "at-least-once"
        if output == self.names.journal or question.name.startswith(("order-", "late-work")):
            return True
        if output == self.names.target and self.drawn.shape in ("window", "outer-join"):
            return None  # it depends on the times of other episodes, and must be compared all the same
        return False

    @property
    def short_load(self):
        """It goes on until shortly after the fault."""
        return {"records": 150, "records_per_s": 100}

    @property
    def fault(self):
        fault = fault_of(self.drawn)
        if fault["name"] == "fail-output":  # the first output may be the table of offsets
            fault["output"] = self.names.target
        return fault

    def read_truth(self, folder):
        return truth_of(self.drawn, entries_in(folder))
