"""Mutants of a store's history, as if the output of a run were a table. The place of a finding is its commit's id."""

from datetime import datetime

from tests.mutants.catalogue import APP_BY_KEY, APP_LEVEL_1, mutant, pick


class Table:
    """A table with the commits 1 and 2, which add the files a and b. Commit N is made N seconds into the run."""

    def __init__(self, run, *, expired=0):
        self.run, self.id, self.expired = run, 0, expired
        self.row("expired" if expired else "complete")
        self.commit("a")
        self.commit("b")

    def row(self, entry, **columns):
        self.run.store_history.append({"output": "output", "entry": entry, **columns})

    def commit(self, added="", removed="", operation="append", *, listed=True, records=5, request=None, **columns):
        """Each letter is a file. `request` has the keys of `requested`, or is False if none passed the proxy."""
        self.id += 1
        if request is not False and operation == "append":
            self.requested(added, **request or {})
        if listed and self.id > self.expired:
            wall = datetime.fromisoformat(self.run.events[0]["wall"]).timestamp() + self.id
            named = {"writer": "", "batch": "", "rows_digest": "", "timestamp_ms": round(wall * 1000), **columns}
            self.row("commit", commit=str(self.id), operation=operation, **named)
            for name in added:
                self.row("added", commit=str(self.id), path=f"s3://lake/{name}", size_bytes=99, records=records)
            for name in removed:
                self.row("removed", commit=str(self.id), path=f"s3://lake/{name}")
        return {("output", 0, self.id)}

    def requested(self, files, *, status=200, answer=200, early_s=0.0, folder="s3://lake/"):
        at, number = self.run.events[0]["at"] + self.id, len(self.run.events)
        keys = {"source": "worker-0", "output": "output", "number": number}
        sent = {"incarnation": 1, "id": str(self.id), "files": [folder + name for name in files]}
        self.run.events += [
            {"event": "store-commit-sent", "at": at + 0.1 - early_s, **keys, **sent},
            {"event": "store-commit-delivered", "at": at + 0.2 - early_s, **keys, "status": status},
            {"event": "store-commit-answered", "at": at + 0.3 - early_s, **keys, "status": answer},
        ]

    def batch(self, added, batch="7", writer="job", digest="5:1", **more):
        return self.commit(added, writer=writer, batch=batch, rows_digest=digest, **more)

    def damage(self, found_bytes):
        self.row("damaged", commit="2", path="s3://lake/b", size_bytes=99, records=5, found_bytes=found_bytes)
        return {"corrupted": {("output", 0, 2)}}


@mutant(APP_LEVEL_1)
def file_committed_twice(run):
    """The next version adds a live file again."""
    return {"duplicate": Table(run).commit("b")}


@mutant(APP_LEVEL_1)
def file_twice_in_one_commit(run):
    """One commit adds a file twice."""
    return {"duplicate": Table(run).commit("cc")}


@mutant(APP_LEVEL_1)
def file_committed_again_after_compactions(run):
    """A file is added again after two compactions have moved its rows."""
    table = Table(run)
    table.commit("cd", "ab", "rewrite")
    table.commit("e", "c", "rewrite")
    return {"duplicate": table.commit("b")}


@mutant(APP_LEVEL_1)
def merge_committed_twice(run):
    """A commit that replaces a file by another is made twice."""
    table = Table(run)
    table.commit("c", "a", "overwrite")
    return {"duplicate": table.commit("c", "a", "overwrite")}


@mutant(APP_LEVEL_1, alone=True)
def file_committed_again_after_expiry(run):
    """The answer to a commit is lost, the commit expires, and the retry adds its file again."""
    table = Table(run, expired=3)
    table.commit("c", request={"answer": None})
    return {"duplicate": table.commit("c")}


@mutant(APP_LEVEL_1)
def files_added_again_rightly(run):
    """Harmless: statistics, a deletion vector, an empty file, and restores after a delete and after a compaction."""
    table = Table(run)
    table.commit("a", operation="rewrite")
    table.commit("a", "a", "overwrite")
    table.commit("z", records=0)
    table.commit("z", records=0)
    table.commit("", "b", "delete")
    table.commit("b")
    table.commit("c", "ab", "rewrite")
    table.commit("ab", "c", "overwrite")
    return {}


@mutant(APP_LEVEL_1)
def restored_after_compaction_and_delete(run):
    """Harmless: files are compacted, a part of the result is deleted, and a restore adds the first ones again."""
    table = Table(run)
    table.commit("cd", "ab", "rewrite")
    table.commit("", "d", "delete")
    table.commit("ab")
    return {}


@mutant(APP_LEVEL_1, alone=True)
def restored_after_expiry(run):
    """Harmless: a restore adds the file of an acknowledged commit that has expired, as has the delete."""
    table = Table(run, expired=3)
    table.commit("", "b", "delete")
    table.commit("b")
    return {}


@mutant(APP_LEVEL_1)
def batch_committed_twice(run):
    """A writer appends a batch in two snapshots, and the rows of the second one again, in another file."""
    table = Table(run)
    table.batch("c", digest="5:0")
    table.batch("d")
    return {"duplicate": table.batch("e")}


@mutant(APP_LEVEL_1)
def batches_that_only_look_alike(run):
    """Harmless: one checkpoint in two snapshots, of two operators, in empty snapshots, and replaced by a replay."""
    table = Table(run)
    table.batch("c")
    table.batch("d", digest="5:2")
    table.batch("e", writer="another operator")
    table.batch("f", batch="8")
    table.batch("")
    table.batch("g", removed="c", operation="overwrite")
    table.batch("h", batch="")
    table.batch("i", batch="")
    return {}


@mutant(APP_LEVEL_1)
def batch_whose_rows_are_not_known(run):
    """Harmless: two commits have one batch, and their files were compacted. Each input has its row once."""
    table = Table(run)
    table.batch("c", digest="")
    table.batch("d", digest="")
    table.commit("e", "cd", "rewrite")
    return {}


@mutant(APP_LEVEL_1)
def acknowledged_commit_gone(run):
    """The store acknowledged a commit, and the next one has taken its place."""
    table = Table(run)
    gone = table.commit("c", listed=False)
    table.commit("d")
    return {"lost": gone}


@mutant(APP_LEVEL_1)
def acknowledged_version_overwritten(run):
    """Two commits with the same version were acknowledged."""
    table = Table(run)
    gone = table.commit("c")
    table.requested("d")
    return {"lost": gone}


@mutant(APP_LEVEL_1, alone=True)
def acknowledged_commit_gone_after_expiry(run):
    """A commit is gone although an older one has not expired."""
    return {"lost": Table(run, expired=1).commit("c", listed=False)}


@mutant(APP_LEVEL_1, alone=True)
def acknowledged_commits_expired(run):
    """Harmless: an acknowledged commit has expired, and so has one that was sent while the oldest one was under way."""
    table = Table(run, expired=1)
    table.commit("c", listed=False, request={"early_s": 0.95})
    return {}


@mutant(APP_LEVEL_1, alone=True)
def table_made_anew(run):
    """Harmless: a commit was acknowledged before the first one of the table that is there now."""
    Table(run).commit("c", listed=False, request={"early_s": 2.9})
    return {}


@mutant(APP_LEVEL_1)
def commits_rightly_absent(run):
    """Harmless: commits were refused, had no answer, or were rolled back. One names its file by a relative path."""
    table = Table(run)
    table.commit("c", listed=False, request={"status": 409, "answer": 409})
    table.commit("d", listed=False, request={"answer": None})
    table.commit("e", listed=False)
    rolled_back = table.id
    table.commit("f", request={"folder": ""})
    table.row("aside", commit=str(rolled_back))
    return {}


@mutant(APP_LEVEL_1, alone=True)
def committed_file_replaced(run):
    """A live file has another size than its commit gives. Its rows are not read, and are not called lost."""
    run.remove_output(pick(run))
    return Table(run).damage(50)


@mutant(APP_BY_KEY, alone=True)
def committed_file_gone(run):
    """A live file is gone. It had the last total of a key, which is not called wrong."""
    last = max((row for row in run.outputs if row["partition"] == 0), key=lambda row: row["offset"])
    run.remove_output(last)
    return Table(run).damage(None)


@mutant(APP_LEVEL_1, alone=True, unknown="only its catalog knows whether that was committed")
def metadata_that_no_catalog_names(run):
    """Nothing is asserted: the table was read at its newest metadata file, which its catalog may have refused."""
    Table(run).row("unconfirmed", path="00002-a.metadata.json")
    return {}
