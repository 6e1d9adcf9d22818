"""A run's folder has no row that neither the program nor the verdict has to do with."""

import pyarrow.parquet as pq

from onceproof.harness.episodes import evidence, outcome, untouched
from tests.simulated import Service, per_record, redelivers

SCHEMA = """
CREATE TABLE staff (name text PRIMARY KEY, token text);
CREATE TABLE charges (ref text, cents int);
CREATE TABLE stock (item text PRIMARY KEY, amount int);
INSERT INTO staff VALUES ('ann', 'of-another-project');
INSERT INTO charges VALUES ('of-last-year', 5);
INSERT INTO stock VALUES ('tea', 9000);
"""


def handle(world, order):
    world.sql("INSERT INTO charges VALUES (?, ?)", order["id"], order["cents"])
    world.sql("UPDATE stock SET amount = amount - 1")


def deletes_staff(world, batch):
    world.deliver(batch)
    world.sql("DELETE FROM staff").connection.commit()


def stored(tmp_path, monkeypatch, fault, waived=""):
    """Return the text of the stored files, after showing that the outcome needs nothing else."""
    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft()
    of_run = outcome.of_run
    judged = []

    def noting(*arguments, **options):
        judged.append(arguments)
        return of_run(*arguments, **options)

    monkeypatch.setattr(outcome, "of_run", noting)
    whole = service.run(fault)
    standard, promises, copies, effects = judged[-1]
    smaller_standard, fewer_effects = untouched.left_out(standard, effects, promises.waives)
    assert whole.differences
    assert of_run(smaller_standard, promises, copies, fewer_effects) == whole
    summary = evidence.Summary(
        first_id=0, samples=[], repeats_a_key=False, standard=standard, tables=[], highest_ids=[]
    )
    folder = tmp_path / "episodes"
    evidence.write(folder, summary, copies, effects, waived.__eq__)
    return (folder / "standard.json").read_text() + str(pq.read_table(folder / evidence.EFFECTS_FILE).to_pylist())


def test_only_the_rows_that_change_are_stored(tmp_path, monkeypatch):
    text = stored(tmp_path, monkeypatch, redelivers)
    assert [word in text for word in ("of-another-project", "of-last-year", "tea")] == [False, False, True]


def test_a_row_that_changes_only_after_a_fault_is_stored(tmp_path, monkeypatch):
    assert "of-another-project" in stored(tmp_path, monkeypatch, deletes_staff)


def test_a_shared_row_of_a_waived_table_is_never_stored(tmp_path, monkeypatch):
    assert "of-another-project" not in stored(tmp_path, monkeypatch, deletes_staff, waived="staff")
