"""The options with which `onceproof init` drafts the description of your own program, and what they give."""

import argparse
import os
import re
from pathlib import Path
from typing import TYPE_CHECKING

from onceproof.cli import values
from onceproof.cli.applications import init_environment
from onceproof.cli.examine import clusters
from onceproof.harness.base.errors import BadInput

if TYPE_CHECKING:
    from onceproof.harness.model.applications.compose.spec import ComposeSpec
    from onceproof.suite.drafting.samples import Samples
    from onceproof.suite.drafting.start import Start

_OF_TOPIC = re.compile(r"([A-Za-z0-9][A-Za-z0-9._-]*)=(.+)")
# Those that mean nothing without a program.
OF_A_PROGRAM = (
    "sample",
    "sample_topic",
    "schema",
    "key_field",
    "env",
    "env_file",
    "guarantee",
    "instances",
    "port",
    "beside",
)


def add(init: argparse.ArgumentParser) -> None:
    """Add the options to the parser of the command."""
    init.add_argument("program", nargs="*", metavar="COMMAND", help="after --, the command that starts your program")
    add_one = init.add_argument
    add_one(
        "--env",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="an environment variable for your program; may be repeated",
    )
    add_one("--env-file", type=Path, metavar="FILE", help="a file of NAME=VALUE lines, such as a .env file")
    guarantees = ("exactly-once", "at-least-once", "at-most-once")
    add_one("--guarantee", choices=guarantees, help="the guarantee that your program promises (default: exactly-once)")
    add_one(
        "--instances",
        type=int,
        choices=range(1, 5),
        help="how many instances of your program run at once (default: 2, or 1 if a trial run shows that two could "
        "conflict)",
    )
    add_one(
        "--port",
        type=_port,
        help="the port on localhost at which your program expects a broker (default: 9092 and other usual ports)",
    )
    add_one(
        "--compose",
        action="append",
        type=Path,
        metavar="FILE",
        help="the Compose file that starts your program, instead of a command; may be repeated",
    )
    add_one("--service", metavar="NAME", help="the service to test")
    add_one(
        "--beside",
        action="append",
        metavar="NAME",
        help="a Compose service to start beside the tested one; then only the named services and their dependencies "
        "start; may be repeated",
    )
    add_one(
        "--sample",
        action="append",
        default=[],
        metavar="[TOPIC=]FILE",
        help="a file of sample input records (JSON lines, CSV, Parquet or text); give one for each input",
    )
    add_one(
        "--key-field",
        default="",
        metavar="FIELD",
        help="the field to use as the record key, if the file has only values",
    )
    add_one(
        "--schema",
        action="append",
        default=[],
        metavar="[TOPIC=]FILE",
        help="the .avsc, .proto or JSON Schema file with which to encode the sample values",
    )
    add_one("--message", default="", metavar="NAME", help="the message type, if the .proto file has several")
    add_one(
        "--no-registry",
        action="store_true",
        help="send the values without the Schema Registry's magic byte and schema id",
    )
    add_one(
        "--sample-topic",
        action="append",
        default=[],
        metavar="TOPIC",
        help="read the samples and their schemas from this topic of your cluster; nothing is written there",
    )
    clusters.add_access(init, "that cluster")
    add_one("--schema-registry", default="", metavar="URL", help="the URL of that cluster's Schema Registry")
    add_one("--keep", action="store_true", help="leave the run's cluster up for the next run")
    add_one(
        "--quiet",
        action="store_true",
        help="print only the names of the files written, and the settings that you still have to decide",
    )
    values.add_runtime(init)


def _port(text: str) -> int:
    if not (text.isdecimal() and 1024 <= int(text) <= 65_535):
        raise argparse.ArgumentTypeError(f"{text!r:.60}: allowed: a port from 1024 to 65535")
    return int(text)


def start(options: argparse.Namespace) -> "Start":
    """Return how the program is started. Raises BadInput."""
    from onceproof.suite.drafting.start import Start

    env, command = init_environment.read(options.env_file, options.env, options.program)
    if len(command) == 1 and " " in command[0] and not Path(command[0]).exists():
        command = ["sh", "-c", command[0]]
    return Start(
        command=tuple(command),
        env=env,
        folder=Path.cwd(),
        guarantee=options.guarantee or "exactly-once",
        port=options.port,
        instances=options.instances,
        compose=_compose(options),
    )


def _compose(options: argparse.Namespace) -> "ComposeSpec | None":
    from onceproof.harness.model.applications.compose import file, project
    from onceproof.harness.model.applications.compose.spec import ComposeSpec

    if not options.compose:
        if options.service or options.beside:
            raise BadInput(f"--{'service' if options.service else 'beside'}: allowed only with --compose FILE")
        return None
    if options.program or options.port:
        raise BadInput(
            "--compose: cannot be combined with a command or --port; allowed: the command and the port that the "
            "Compose service has, so set them in the Compose file"
        )
    services = list(file.read(options.compose).get("services", {}))
    for option, name in (("service", options.service), *(("beside", each) for each in options.beside or ())):
        if name not in services:
            raise BadInput(f"--{option}: {name or 'missing':.100}; allowed: {', '.join(services)}")
    relative = tuple(map(os.path.relpath, options.compose))
    spec = ComposeSpec(file=relative, service=options.service, services=options.beside)
    project.of(spec, Path.cwd())
    return spec


def samples(options: argparse.Namespace, scratch: Path) -> "list[Samples]":
    """Return the samples of each input. Schemas from a registry are written into `scratch`. Raises BadInput."""
    from onceproof.suite.drafting import samples as sampled
    from onceproof.suite.drafting import topic_reads

    if not options.sample and not options.sample_topic:
        raise BadInput("--sample: missing; allowed: a file with about ten input records, or --sample-topic TOPIC")
    if bool(options.sample_topic) != bool(options.bootstrap):
        given, missing = ("--bootstrap", "--sample-topic") if options.bootstrap else ("--sample-topic", "--bootstrap")
        raise BadInput(f"{missing}: missing, but {given} needs it; allowed: both, or neither of these two options")
    found = [
        sampled.of_file(path, topic=topic, key_field=options.key_field) for topic, path in map(_named, options.sample)
    ]
    for topic, path in map(_named, options.schema):
        fitting = [nth for nth, each in enumerate(found) if topic in (each.topic, each.stem) or len(found) == 1]
        if len(fitting) != 1:
            raise BadInput(
                f"--schema {path}: it is not clear which samples it belongs to; allowed: TOPIC=FILE, with the TOPIC "
                "of a --sample"
            )
        found[fitting[0]] = sampled.with_schema(
            found[fitting[0]], path, message=options.message, registry=not options.no_registry
        )
    access = options.bootstrap, options.command_config, options.schema_registry
    return found + [topic_reads.samples(each, *access, scratch) for each in options.sample_topic]


def _named(text: str) -> tuple[str, Path]:
    found = None if Path(text).exists() else _OF_TOPIC.fullmatch(text)
    return (found[1], Path(found[2])) if found else ("", Path(text))
