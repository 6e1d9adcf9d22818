"""How long a run with episodes takes from its last output to its verdict, in this checkout and in that of 0.6.0.

    python -m tests.bench_episodes FOLDER EARLIER_CHECKOUT        exit status 1 if a target is missed

Each checkout needs its `.venv`. Both write a valid run of each size (`made_episodes`), unless FOLDER has it. Each
measurement is a new process whose Spark has started, as it has by the end of a run's load. The time is that of keeping
and storing the decoded outputs, of the outcome that decides on a control run, and of the verdict. The memory is the
peak of the Python process, without Spark's JVM and workers.
"""

import json
import resource
import shutil
import statistics
import subprocess
import sys
import time
from collections import Counter, defaultdict
from contextlib import contextmanager, suppress
from itertools import islice
from pathlib import Path
from types import SimpleNamespace

import psutil

TINY = 3_000
SMALL = 150_000
LARGE = 10 * SMALL
TURNS_OF_TINY = 3
_RECORDS_OF_A_READ = 30_000
_DEADLINE_S = 1_800
_TESTS = Path(__file__).absolute().parent


def say(line):
    print(line, flush=True)  # noqa: T201


class Clock:
    """The seconds of each phase, and the processor time of all of them, with that of Spark."""

    def __init__(self):
        self.seconds = Counter()
        self.processor_s = 0.0

    @contextmanager
    def phase(self, name):
        used_s = _processor_s()
        began = time.monotonic()
        yield
        self.seconds[name] += time.monotonic() - began
        self.processor_s += _processor_s() - used_s


def _processor_s():
    used_s = 0.0
    for process in (psutil.Process(), *psutil.Process().children(recursive=True)):
        with suppress(psutil.Error):
            used_s += sum(process.cpu_times()[:4])
    return used_s


def _reads(folder):
    """Yield the partition, the offsets and the decoded records of each read of the topic."""
    with (folder / "records.jsonl").open() as lines:
        while some := list(islice(lines, _RECORDS_OF_A_READ)):
            read = defaultdict(lambda: ([], []))
            for partition, offset, record in map(json.loads, some):
                read[partition][0].append(offset)
                read[partition][1].append(record)
            yield from ((partition, *of_partition) for partition, of_partition in read.items())


def _store(folder, run, program, described, clock):
    """Do what `EpisodeConduct.store` does, by the objects of a live run. Only the cluster is left out."""
    from onceproof.harness.episodes import promises
    from onceproof.harness.record import history
    from onceproof.run.episodes.run_effects import FinalLook, RunEffects

    context = SimpleNamespace(
        plan=SimpleNamespace(scenario=described),
        workers=SimpleNamespace(processes=SimpleNamespace(schema_registry="")),
        history=SimpleNamespace(events=lambda: history.Events([])),
    )
    given = {"renaming": program.renaming, "promises": promises.of_scenario(described)}
    effects = RunEffects(context, run, "local[*]", timestamp_ms=int(time.time() * 1000), **given)
    effects.adopt(program.send_standard(), episodes=effects.episodes)
    spool = effects.new_spool("totals")
    for read in _reads(folder):
        with clock.phase("keeping"):
            spool.add(*read)
    with clock.phase("storing and outcome"):
        return effects.store(FinalLook(look=[spool.written("totals")], own_copies=program.copies))


def _store_as_earlier(folder, run, program, described, clock):
    """Do the same by the steps of release 0.6.0, whose method needs a cluster."""
    from onceproof.harness.episodes import copies, evidence, outcome, promises, standard, words
    from onceproof.harness.episodes.reading import EffectReader
    from onceproof.harness.record.written import Written

    steps = program.renaming.steps
    promised = promises.of_scenario(described)
    moments = program.send_standard()
    reader = EffectReader(program.renaming, moments.before, promised, began_s=time.time())
    measured = standard.of_moments(reader, moments, steps=len(steps), episodes=copies.first_of_load(len(steps)))
    records = defaultdict(dict)
    for partition, offsets, contents in _reads(folder):
        with clock.phase("keeping"):
            records[partition].update(zip(offsets, contents, strict=True))
    with clock.phase("storing and outcome"):
        items = [record for partition in sorted(records) for record in records[partition].values()]
        places = [(partition, offset) for partition in sorted(records) for offset in records[partition]]
        sent = program.copies + evidence.read_copies(sorted(run.glob("ledger/copies-*.parquet")))
        look = [Written(name="totals", items=items, places=places)]
        effects = reader.read(look, max(copy.episode + 1 for copy in sent))
        summary = evidence.Summary(
            first_id=program.renaming.first_id,
            samples=list(map(words.of_step, steps)),
            repeats_a_key=True,
            standard=measured,
            tables=[],
            highest_ids=[],
        )
        evidence.write(run / evidence.OF_RUN, summary, sent, effects)
        return outcome.of_run(measured, promised, sent, effects)


def measure(folder):
    """Print the seconds of each phase and the peak of memory, with the onceproof of this interpreter."""
    import made_episodes

    from onceproof.harness.episodes import evidence
    from onceproof.harness.record import manifest
    from onceproof.run import spark_warmup
    from onceproof.verifiers.judge import judge

    run = folder / "measured"
    shutil.rmtree(run, ignore_errors=True)
    shutil.copytree(folder / "run", run)
    described = made_episodes.description(int(folder.name))
    spark_warmup.start_spark("local[*]", described)
    spark_warmup.wait(_DEADLINE_S)
    clock = Clock()
    store = _store_as_earlier if evidence.SCHEMA_VERSION == 1 else _store
    outcome = store(folder, run, made_episodes.Program(), described, clock)
    with clock.phase("verdict"):
        manifest.seal(run)
        results = judge(run)
    assert not outcome.differences, outcome.differences[0]
    assert results.verdict == "valid", (results.findings, results.reasons)
    [episodes] = (check for check in results.checks if check.name == "episodes")
    assert episodes.compared["effects"] == int(folder.name)
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / (1 << (20 if sys.platform == "darwin" else 10))
    say(json.dumps({"seconds": clock.seconds, "processor_s": clock.processor_s, "peak_mb": peak_mb}))


def write(folder):
    import made_episodes

    made_episodes.write(folder, int(folder.name))


class Checkout:
    """A checkout, whose runs are in `folder`."""

    def __init__(self, python, folder):
        self._python = python
        self._folder = folder

    def measure(self, size):
        """Return the seconds and the megabytes."""
        if not (self._folder / str(size) / "records.jsonl").exists():
            self._execute("--write", size)
        measured = json.loads(self._execute("--measure", size))
        seconds = sum(measured["seconds"].values())
        phases = ", ".join(f"{name} {phase_s:.1f} s" for name, phase_s in measured["seconds"].items())
        used = f"{measured['processor_s']:.1f} s of processor time, {measured['peak_mb']:,.0f} MB"
        say(f"{self._folder.name}, {size:,} records: {seconds:.1f} s ({phases}), {used}")
        return seconds, measured["peak_mb"]

    def _execute(self, action, size):
        command = [self._python, "-P", _TESTS / "bench_episodes.py", action, self._folder / str(size)]
        return subprocess.run(command, check=True, timeout=_DEADLINE_S, stdout=subprocess.PIPE, text=True).stdout


def main(folder, earlier_checkout):
    earlier = Checkout(earlier_checkout / ".venv/bin/python", folder / "earlier")
    present = Checkout(sys.executable, folder / "present")
    tiny = [(earlier.measure(TINY)[0], present.measure(TINY)[0]) for _ in range(TURNS_OF_TINY)]
    earlier_tiny_s, tiny_s = map(statistics.median, zip(*tiny, strict=True))
    _, small_mb = present.measure(SMALL)
    earlier_large_s, _ = earlier.measure(LARGE)
    large_s, large_mb = present.measure(LARGE)
    ratios = (
        (f"the time of {LARGE:,} records, by that of the earlier release", large_s / earlier_large_s, 0.6),
        (f"the memory of {LARGE:,} records, by that of {SMALL:,}", large_mb / small_mb, 1.2),
        (f"the time of {TINY:,} records, by that of the earlier release", tiny_s / earlier_tiny_s, 1.0),
    )
    for name, ratio, target in ratios:
        say(f"{name}: {ratio:.2f} (target: {target}{', MISSED' if ratio > target else ''})")
    return int(any(ratio > target for _, ratio, target in ratios))


if __name__ == "__main__":
    if sys.argv[1] in ("--write", "--measure"):
        sys.path.append(str(_TESTS))  # not its parent, which would bring this checkout's onceproof
        {"--write": write, "--measure": measure}[sys.argv[1]](Path(sys.argv[2]))
    else:
        sys.exit(main(*(Path(argument).absolute() for argument in sys.argv[1:])))
