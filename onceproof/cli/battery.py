"""The command `onceproof battery`: one pipeline or application under each fault that an expert would try.

    onceproof battery orders.toml            about thirty runs on one cluster, and a page
    onceproof battery orders.toml --print    the scenarios of these runs, and nothing else

Exit status: 0 if every run was valid and no request broke a rule, 1 otherwise, 2 for bad input.
"""

import argparse
from pathlib import Path
from typing import Any

from onceproof.cli import commands, scenarios, values
from onceproof.harness.model import scenario


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    battery = subcommands.add_parser("battery", help="try an application under each fault that an expert would try")
    battery.add_argument(
        "scenario", type=Path, help="a TOML file without faults, or a name that `onceproof list` shows"
    )
    battery.add_argument("--only", action="append", default=[], metavar="PLAN", help="try this plan; may be repeated")
    battery.add_argument("--first", action="store_true", help="begin no further plan once a run is not valid")
    battery.add_argument("--print", action="store_true", help="print the scenarios of the runs, and run nothing")
    battery.add_argument("--kafka", metavar="VERSION", help=f"{values.KAFKA} (default: the scenario's)")
    battery.add_argument("--seed", type=values.seed, metavar="N", default=1, help="seed of the first run (default: 1)")
    battery.add_argument(
        "--runs", type=Path, default=Path("runs/battery"), help="parent of the runs' folders (default: runs/battery)"
    )
    battery.add_argument("--keep", action="store_true", help="leave the cluster up for the next run")
    battery.add_argument("--quiet", action="store_true", help="print one line for each run, and the page")
    values.add_jobs(battery)
    values.add_spark_master(battery)
    battery.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Execute a battery, and print and write its page."""
    from onceproof.suite import battery, battery_plans, preflight

    file = scenarios.find_one(options.scenario)
    given = scenario.load(file)
    suited = battery_plans.suited(given)
    impossible = {} if options.only else battery_plans.impossible(given)
    wanted = options.only or [plan for plan in suited if plan not in impossible]
    if options.print:
        commands.say("\n".join(battery.text(file, plan) for plan in wanted).rstrip())
        return commands.AS_EXPECTED
    runner = scenarios.runner(options, options.runs, source=file)
    preflight.writable(runner.folder)
    first = scenarios.on_release(given, options.kafka)
    written = [(plan, path, scenario.load(path)) for plan, path in battery.write(file, runner.folder, wanted)]
    plans = [(plan, scenarios.on_release(each, first.cluster.version)) for plan, _, each in written]
    excluded = {} if options.only else battery_plans.excluded(given)
    if not options.only:
        runner.check({str(file): first}, dry_run=True)
        excluded |= {plan: why for plan, each in plans if (why := preflight.further_inputs(each))}
    paths, plans = {plan: path for plan, path, _ in written}, [each for each in plans if each[0] not in excluded]
    runner.check({str(paths[plan]): each for plan, each in plans})
    with runner:
        done = battery.try_plans(
            runner,
            first.name,
            plans,
            seed=options.seed,
            say=commands.say,
            adapt=not options.only,
            impossible=impossible,
            excluded=excluded,
            first=options.first,
        )
    commands.say(done.page())
    commands.say(f"page: {runner.folder / 'battery.md'}")
    return commands.AS_EXPECTED if done.held else commands.NOT_AS_EXPECTED
