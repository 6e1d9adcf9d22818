"""The command `onceproof init`: a description of your own program, or an example with its description and a test.

    onceproof init chaos --sample orders.jsonl -- java -jar billing.jar      chaos/app.toml and samples/
    onceproof init chaos --for flink                                         chaos/app.toml, CopyJob.java, test_app.py

Files that are there are not overwritten.
"""

import argparse
import select
import shlex
import sys
import tempfile
import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from onceproof.cli import commands
from onceproof.cli.applications import init_options, sample_options
from onceproof.cli.command_help import CommandHelp
from onceproof.harness.base import files, paths
from onceproof.harness.base.errors import BadInput

if TYPE_CHECKING:
    from onceproof.suite.drafting.questions import Question

_ANSWER_S = 600
_DEFAULT = "confluent-kafka"
# The folder of an example → its description, which becomes app.toml, and its other files. Where the default
# settings of a sink do not hold, fixed.toml is a twin that does.
_EXAMPLES: Mapping[str, tuple[str, ...]] = {
    _DEFAULT: ("app.toml", "copier.py"),
    "connect-source": ("app.toml", "Worker.java", "RestLogin.java", "worker.properties", "east.json", "west.json"),
    "debezium": ("app.toml", "Worker.java", "RestLogin.java", "worker.properties", "outbox.json"),
    "deltalake": ("app.toml", "fixed.toml", "writer.py"),
    "flink": ("app.toml", "CopyJob.java"),
    "flink-iceberg": ("app.toml", "fixed.toml", "LakeJob.java"),
    "iceberg-connect": (
        "app.toml",
        "fixed.toml",
        "Standalone.java",
        "RestLogin.java",
        "worker.properties",
        "sink.properties",
        "fixed.properties",
    ),
    "jdbc-sink": ("app.toml", "Worker.java", "RestLogin.java", "worker.properties", "rows.json"),
    "kafka-streams": ("threads.toml", "CountByKey.java", "Launcher.java", "threads.properties"),
    "mirror-maker": ("app.toml", "Worker.java", "RestLogin.java", "worker.properties", "mirror.json"),
    "quix": ("app.toml", "copier.py"),
    "s3-sink": ("app.toml", "archive.py"),
    "spark": ("app.toml", "copier.py"),
    "spark-delta": ("app.toml", "job.py"),
    "spark-iceberg": ("app.toml", "fixed.toml", "job.py"),
    "spark-merge": ("app.toml", "broken.toml", "changes.py", "job.py"),
    "spring": ("app.toml", "Copier.java", "application.properties"),
}
_HELP = CommandHelp(
    does="Try your program without faults, watch what it reads and writes, and write a description (app.toml) "
    "that the other commands use to test it. The exit status is 1 if the description leaves a choice for you to "
    "make. Without a program, write an example application and its description.",
    examples={
        "Describe your own service, from its command and ten of its input records": (
            "onceproof init chaos --sample orders.jsonl -- java -jar billing.jar"
        ),
        "Take the samples from what its own test sends to it": (
            "onceproof init chaos --record 'pytest tests/e2e' -- java -jar billing.jar"
        ),
        "Describe a service of your Compose project": (
            "onceproof init chaos --sample orders.jsonl \\\n  --compose compose.yaml --service billing"
        ),
    },
    headings={
        "what to write": "folder --for",
        "your program": "program --stage --env --env-file --instances --port --topic",
        "its other servers": "--dependency --start --responses --kind --connections",
        "what seeds a run": "--before-start --after-start",
        "what you promise": "--guarantee --idempotent --yes --no --waive",
        "your Compose project": "--compose --service --beside",
        "samples from your test or script": "--record",
        "samples in a file": "--sample --sample-format --key-separator --key-field",
        "their encoding": "--schema --message --key-format --key-schema --key-message --avro-decimals --no-registry",
        "samples in a topic": "--sample-topic --bootstrap --command-config --schema-registry",
        "the trial run": "--kafka --no-rehearsal --runtime --keep --quiet",
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    init = subcommands.add_parser(
        "init", help="write the app.toml that describes your program, or an example", command_help=_HELP
    )
    init.add_argument(
        "folder",
        type=Path,
        nargs="?",
        default=Path(),
        help="the folder for the new files (default: the current folder)",
    )
    init.add_argument(
        "--for",
        dest="framework",
        choices=list(_EXAMPLES),
        metavar="NAME",
        help=f"which example to write: {', '.join(_EXAMPLES)} (default: {_DEFAULT})",
    )
    init_options.add(init)
    init.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Write the files and say what to do with them. Raises BadInput when one of them is there already."""
    framework = getattr(options, "framework", None)
    is_own = any(getattr(options, name, None) for name in ("program", "stage", "compose", "service"))
    if is_own and framework:
        raise BadInput(
            "--for: cannot be combined with a command or --compose; allowed: either an example or your own program"
        )
    if is_own:
        return _draft(options)
    for name in (each for each in init_options.OF_A_PROGRAM if getattr(options, each, None)):
        raise BadInput(
            f"--{name.replace('_', '-')}: allowed only with the command that starts your program, which follows --"
        )
    originals = _originals(framework or _DEFAULT)
    for name in originals:
        if (options.folder / name).exists():
            raise BadInput(
                f"{options.folder / name}: it already exists; allowed: a folder without {', '.join(originals)}"
            )
    try:
        options.folder.mkdir(parents=True, exist_ok=True)
        for name, original in originals.items():
            files.write(options.folder / name, original.read_text())
    except OSError as error:
        raise BadInput(f"{options.folder}: cannot be written: {error.strerror}") from None
    commands.say("\n".join(str(options.folder / name) for name in originals))
    inside = _inside(options.folder)
    commands.say(f"to run it: {inside}onceproof run app.toml; to test it: {inside}pytest -m chaos")
    return commands.AS_EXPECTED


def _inside(folder: Path) -> str:
    return "" if folder == Path() else f"cd {shlex.quote(str(folder))} && "


def _draft(options: argparse.Namespace) -> int:
    """Draft the description of the user's program, and return 1 if it leaves a choice open."""
    from onceproof.run import spark_warmup
    from onceproof.suite.drafting import draft, sample_summary
    from onceproof.suite.drafting.questions import Answers
    from onceproof.suite.execution.runner import Runner
    from onceproof.verifiers.spark import kept_jvm

    draft.refuse_existing(options.folder)
    start = init_options.start(options)
    with tempfile.TemporaryDirectory(prefix="onceproof-init-") as scratch:
        samples = init_options.samples(options, Path(scratch))
        recorder = sample_options.recorder(options, Path(scratch))
        if samples and not options.quiet:
            commands.say("\n".join(map(sample_summary.text, samples)))
        runner = Runner(folder=Path(scratch, "runs"), keep=options.keep, suspends=True, quiet=options.quiet)
        kept_jvm.allow(keep=options.keep)
        if options.keep:
            spark_warmup.start_spark()
        answers = Answers(yes=options.yes, no=options.no, ask=_ask)
        say = (lambda _: None) if options.quiet else commands.say
        with runner:
            seen = draft.observe(runner, start, samples, options.folder, recorder, say)
            rehearses = not getattr(options, "no_rehearsal", False)
            drafted = draft.write(seen, options.folder, answers, say, runner if rehearses else None)
            runner.progress.phase("down")
    say("\n".join([drafted.text, *drafted.judgement]))
    commands.say(f"written: {', '.join(map(str, drafted.files))}")
    for pattern in answers.unused:
        commands.say(f"init had no question about {pattern}, so your answer was ignored, and you can leave it out")
    undecided = [*(question.line for question in drafted.questions), *filter(None, [drafted.refusal])]
    for line in undecided:
        commands.say(f"not decided: {line}")
    if named := next((question.name for question in drafted.questions if question.if_yes is not None), ""):
        commands.say(
            f"to answer, run init again with an option such as --yes {shlex.quote(named)} or --no {shlex.quote(named)}"
            f"; or make the setting yourself in {draft.DESCRIPTION}, and delete the question there"
        )
    if drafted.unset:
        commands.say(f"secrets are not in these files, so first export {', '.join(drafted.unset)}")
    when = " once you have chosen" if undecided else ""
    battery = f"onceproof battery {draft.DESCRIPTION} --quick{' --keep' if options.keep else ''}"
    commands.say(f"to test it{when}: {_inside(options.folder)}{battery}")
    if options.keep:
        spark_warmup.wait()  # a JVM that is still starting cannot be kept
    return commands.NOT_AS_EXPECTED if undecided else commands.AS_EXPECTED


def _ask(question: "Question") -> bool | None:
    """Return the answer of the person at the terminal; None if there is nobody, or no answer within ten minutes."""
    if not (sys.stdin and sys.stdin.isatty() and sys.stdout.isatty()):
        return None
    commands.say(f"{question.name}: {question.text} [y/n, or Enter to decide later]")
    if not select.select([sys.stdin], [], [], _ANSWER_S)[0]:
        return None
    return {"y": True, "yes": True, "n": False, "no": False}.get(sys.stdin.readline().strip().lower())


def _originals(framework: str) -> Mapping[str, Path]:
    """Return the name of each file to write, with the file of the examples that it is a copy of."""
    examples = paths.applications_dir()
    description, *sources = _EXAMPLES[framework]
    # An example has a test of its own if more plans fit it. Without transactions, a kill is at no phase.
    own = examples / framework / "test_app.py"
    transactional = tomllib.loads((examples / framework / description).read_text())["app"].get("transactional", True)
    shared = examples / ("test_framework.py" if transactional else "test_sink.py")
    return {
        "app.toml": examples / framework / description,
        **{name: examples / framework / name for name in sources},
        "test_app.py": own if own.exists() else shared,
    }
