"""Judge drawn services, and exit with 1 if a target is missed."""

import argparse
import sys
from functools import partial

from tests.drawn.services import drawing, report, trials


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.drawn.services", description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="the seed of the draw")
    parser.add_argument("--count", type=int, default=2000, help="how many services are drawn")
    parser.add_argument("--show", type=int, metavar="SEED", help="explain the one service with this seed")
    parser.add_argument("--no-promise", action="store_true", help="let no description say that it always_finishes")
    options = parser.parse_args()
    run = partial(trials.run, promises_to_finish=not options.no_promise)
    if options.show is not None:
        trial = run(options.show)
        _write(report.explanation(trial))
        return int(trial.is_misjudged)
    judged = [run(seed) for seed in drawing.seeds(options.seed, options.count)]
    _write(report.summary(judged))
    return int(not report.meets_targets(judged))


def _write(lines):
    sys.stdout.writelines(f"{line}\n" for line in lines)


if __name__ == "__main__":
    sys.exit(main())
