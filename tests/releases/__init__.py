"""The two promises of docs/reference/compatibility.md, tested with what each release shipped and stored.

`COMMIT.tar.xz` is written once by `freeze.py`. `1034e51-judged.tar.xz` has a run of the workload `copy-no-seek-back`
as that release left it, with its results and without the logs of its processes. `0.2.0-applications.tar.xz`
has the runs `app-level-1` and `app-each` of `tests/mutants/record.py` in the same way, as `level-1` and `level-2`
(tables 7, workload 1, results 2). `COMMIT-stored.tar.xz` is written once by `record.py`.
"""

RELEASES = ("1034e51", "09c7219", "f8fcbb4", "dd1d7438", "259e0d7f", "3dba50fe", "d20fc6ca")
