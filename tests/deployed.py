"""A program that has a written description, as a team would run it: a plain command, an environment and samples.

Only how it is started is taken from the description, and ten records of its load. Its addresses are those of a laptop.
"""

import json
import sys
from contextlib import chdir
from pathlib import Path

from onceproof.harness.artifacts import builds, environments
from onceproof.harness.codecs import encoders
from onceproof.harness.model import registry
from onceproof.harness.model.applications import templates
from onceproof.harness.model.scenarios import scenario
from onceproof.workloads import load


def arguments(description: Path, work: Path) -> list[str]:
    """Return the options and the command for `onceproof init`, which is to be run in the description's folder."""
    work.mkdir(parents=True, exist_ok=True)
    with chdir(description.parent):
        loaded = scenario.load(Path(description.name))
        app = loaded.app
        app.prepare()
        names = {each: "orders" if each == "input" else each for each in loaded.pipeline.endpoints}
        values = {
            "bootstrap": "localhost:9092",
            "schema_registry": "http://localhost:8081",
            "database": "jdbc:postgresql://localhost:5432/shop?user=shop",
            "group": "billing",
            "prefix": "shop",
            "transactional_id": "billing",
            "instance": "0",
            "state": str(work / "state"),
            "python": str(environments.interpreter(app.python.requirements)) if app.python else sys.executable,
            "build": str(builds.folder(app.build, app.place)) if app.build else "",
            "classpath": app.java.classpath(app.place, app.python) if app.java else "",
            **{f"{kind}:{name}": own for name, own in names.items() for kind in ("topic", "table")},
            **{f"file:{name}": str(work / name) for name in app.files},
        }
        (work / "state").mkdir(exist_ok=True)
        for name in app.files:  # without a state.dir, Kafka Streams has its default
            lines = (each for each in app.template(name).splitlines() if not each.startswith("state.dir="))
            (work / name).write_text(templates.fill("\n".join(lines), values))
        options = [f"--env={name}={templates.fill(each, values)}" for name, each in app.env.items()]
        options += [f"--guarantee={app.guarantee}"]
        for name, spec in loaded.loads.items():
            options += _samples(spec, work / f"{names[name]}.jsonl", named=len(loaded.loads) > 1)
        return [*options, "--", *(templates.fill(each, values) for each in app.command)]


def _samples(spec, file: Path, *, named: bool) -> list[str]:
    if spec.from_file:
        config = {"load": spec.value, "key_field": spec.key_field}
        made = [load.load(config).record(number) for number in range(10)]
    elif spec.value == "json":
        config = {"load": "json", "seed": 1, "record_bytes": 100, "keys": 4, "key_skew": 0.0}
        made = [load.load(config).record(number) for number in range(10)]
    else:
        import random

        made = [registry.get("load", spec.value)(number, random.Random(number)) for number in range(10)]

    def text(part):
        return (
            part.decode()
            if isinstance(part, bytes)
            else part
            if isinstance(part, str | None)
            else encoders.json_text(part)
        )

    file.write_text("".join(json.dumps({"key": text(each[0]), "value": text(each[1])}) + "\n" for each in made))
    form, topic = spec.value_format, f"{file.stem}=" * named
    schema = [f"--schema={topic}{form.file}", f"--message={form.message}"] * bool(form.file)
    return [f"--sample={topic}{file}", *schema]
