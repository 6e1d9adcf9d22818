"""The two promises of docs/compatibility.md, tested with what each release shipped and stored.

`COMMIT.tar.xz` is written once by `freeze.py`. `1034e51-judged.tar.xz` has a run of the workload `copy-no-seek-back`
as that release left it, with its results and without the logs of its processes.
"""

RELEASES = ("1034e51", "09c7219")
