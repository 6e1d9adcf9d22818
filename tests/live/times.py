"""The recorded seconds of each test with a cluster, on two cores."""

import json
from pathlib import Path
from typing import NamedTuple

FILE = Path(__file__).with_name("times.json")


class Cost(NamedTuple):
    """`processor_s` is the work of the whole machine, with the brokers and Spark, while the test ran alone."""

    wall_s: float
    processor_s: float

    @property
    def cores(self):
        return self.processor_s / max(self.wall_s, 0.1)


def read(file=FILE):
    return {name: Cost(*seconds) for name, seconds in json.loads(file.read_text()).items()}


def write(costs, file=FILE):
    """Write one line for each test, so that a change is easy to read."""
    lines = (f"{json.dumps(name)}: {json.dumps(cost)}" for name, cost in sorted(costs.items()))
    file.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def measured(result, earlier):
    """Return the cost of a test by its result. One that ran beside others keeps its `earlier` processor time."""
    processor_s = result["processor_s"]
    if processor_s is None:
        processor_s = earlier.processor_s
    return Cost(wall_s=round(result["wall_s"], 1), processor_s=round(processor_s, 1))
