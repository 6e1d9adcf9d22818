"""What a user of the wheel types, and some of what it prints, as `tests.tutorial` reads it."""

import re

from tests import tutorial

_RECONCILE = (
    "onceproof reconcile --bootstrap $(cat runs/bootstrap.txt) --input orders --output invoices --id 'json: $.id' "
    "--group billing --wait 0 --state state --fail-on-open"
)
STEPS = tutorial.parsed(f"""
$ onceproof setup
setup: everything that a run needs is there
$ onceproof doctor
…Java…
$ onceproof list
…copy-under-fire…
$ onceproof init .
app.toml
$ onceproof check app.toml
app.toml: ok
$ onceproof battery app.toml --only kill-worker --keep
PASSED: nothing was found; 1 plan passed
$ onceproof explore app.toml --only produced:SIGKILL --keep
…1 safe…
$ pytest --chaos-keep lossy_pipeline.py
…1 passed…
$ {_RECONCILE}  # exit status 1
…invalid: lost…
$ onceproof ledger state  # exit status 1
lost: 40
$ onceproof acknowledge state --class lost --comment refunded
$ {_RECONCILE}
$ onceproof audit --bootstrap $(cat runs/bootstrap.txt)
…valid…
$ onceproof run control-database-apart --runs wrong --keep
…invalid: …
$ onceproof trace wrong/latest --input 1
…input…
$ onceproof diff wrong/latest runs/battery/latest  # exit status 1
verdict invalid… valid
$ onceproof analysis wrong
wrong/analysis.html
$ onceproof replay wrong/latest --count 1
…1 of 1…
$ onceproof shrink wrong/latest --count 1  # exit status 1, since one run proves nothing
…shrunk.toml…
$ onceproof soak deduplicated-random --seed 574302 --count 1
…valid…
$ onceproof bench verify --records 20000 --sizes 100 --rounds 1 --no-tenth --readers kafka,ledger | tee bench.md
| 20,000 | 100 | ledger |…
$ onceproof spark up --workers 1 --share wrong >master.txt
$ onceproof verify wrong/latest --spark-master $(cat master.txt)
…invalid: …
$ onceproof spark down
$ onceproof clean
""")
WITH_THE_TEMPLATE = tutorial.parsed("""
$ onceproof init chaos
chaos/app.toml
chaos/copier.py
chaos/test_app.py
$ cd chaos
$ onceproof battery app.toml --quick --keep
1/19 no-faults: valid
…/19 commit-ahead: valid
page: runs/battery/campaign.html
PASSED: nothing was found; 19 plans passed, 15 skipped by --quick, 1 skipped by the description
$ sed -i.right 's/ rewind(consumer)$/ pass/' copier.py
$ onceproof battery app.toml --quick --keep     # exit status 1
1/19 no-faults: valid
… plans in one run: invalid: lost
  lost × 1,203: A transaction of worker-… did not seek back …
FAILED: 1,203 inputs lack an output (no-rewind-after-abort) …
$ onceproof battery app.toml --only refuse-writes --print >refused.toml
$ onceproof run refused.toml --keep     # exit status 1
my-copy-refuse-writes: invalid: lost  (expected valid; the verdict is invalid)
    …-input/0 offset 222, input number 1358
$ onceproof trace runs/latest --input 1358
  generator                sent to input/0, acknowledged at offset 222
  outputs                  no output of it is visible under read_committed
  group                    471 was committed on input/0 by worker-1.1 in a transaction of …, so it counts as processed
  verdict                  lost: inputs below the committed offset lack an output that they should have
$ mv copier.py.right copier.py
$ sed -i 's/"rebalances"]/"rebalances", "refuse-writes"]/' test_app.py
$ pytest -m chaos -k refuse-writes
… 1 passed, 4 deselected…
""")


def commands():
    return [found[1] for each in STEPS if (found := re.match(r"onceproof (\w+)", each.command))]
