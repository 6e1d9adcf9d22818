"""The tests with a cluster that `make release-check` runs: one for each fault, control, store and command.

A name is a scenario, or a file of tests/chaos and perhaps a test in it, both without `test_`.
"""

from pathlib import Path

from tests.chaos import guided_tour

CONTROLS = sorted(each.stem for each in Path(__file__).parents[1].glob("scenarios/controls/*.toml"))
# With the controls, these have each fault that a scenario has.
SCENARIOS = [
    "copy-under-fire",
    "copy-broker-paused",
    "copy-coordinator-moved-in-commit",
    "copy-disk-full",
    "copy-group-coordinator-stopped",
    "copy-hijacked",
    "copy-links-degraded",
    "copy-log-directory-lost",
    "copy-power-failure",
    "copy-rebalances",
    "copy-replicas-reassigned",
    "copy-tiered",
    "copy-topic-recreated",
    "copy-transaction-expired",
    "copy-unclean-election-refused",
    "copy-upgraded",
    "chain-retention",
    "first-batch-refused",
    "late-end-txn",
    "share-accepted-again",
    "share-dead-letters-interrupted",
    "share-worker-killed",
]
_ICEBERG = "examples:a_sink_into_a_lake_meets_a_fault[iceberg-connect/app-kill-after@first-commit-invalid: lost]"
_DELTA = "store_commit:a_lost_answer_makes_deltalake_commit_a_file_twice"
_FILES = "effects:a_writer_that_renames_right_after_its_commit_loses_that_batch"
_SERVICE = "effects:a_mailer_without_a_key_sends_a_mail_twice_when_an_answer_is_lost"
_DELAYS = "hunt:random_transactions_are_valid_under_harmless_delays_on_each_path"
WHEEL = "wheel:"
OTHER_FAULTS = {
    "cold-retention": "size-counted-twice",
    "deploy": "deployed:a_deploy_that_keeps_its_group",
    "disturb-requests": "requests:a_mistake_is_found_and_its_fix_passes[idempotency-key]",
    "fail-dependency": "dependencies:a_mark_before_its_effect",
    **dict.fromkeys(
        ("resend-events", "rewind-group", "slow-handler"),
        "dependencies:a_built_in_database_with_deduplication_by_offset",
    ),
    "fail-output": "causes:a_mistake_is_explained_on_a_cluster[retry-after-lost-answer]",
    "first-commit": _ICEBERG,
    **dict.fromkeys(("first-snapshot", "large-transactions"), "cdc:a_hasty_relay_loses_rows_and_its_fix_passes"),
    "hold-outputs": _FILES,
    "interrupt": WHEEL,
    "late-commits": "loads:only_a_cursor_loses_rows_that_commit_late[cursor-postgresql]",
    "late-requests": _DELAYS,
    "move-leaders": _DELAYS,
    "odd-records": "loads:a_mistake_is_found[skips-the-batch]",
    "store-commit": _DELTA,
    "sweep": "sweep:a_correct_program_passes_all_trials",
}
STORES = {
    "command": "other_stores:an_embedded_clickhouse_is_read_after_its_stop[MergeTree-found0]",
    "delta": _DELTA,
    "dependency": "dependencies:a_counter_that_is_retried_after_a_lost_response",
    "file": _FILES,
    "iceberg": _ICEBERG,
    "jdbc": "other_stores:a_loss_and_a_duplicate_in_mariadb",
    "s3": "objects:a_late_write_replaces_the_object_of_its_successor",
    "service": _SERVICE,
    "table": "examples:a_connector_of_a_database_is_killed[jdbc-sink/broken-kill-worker-invalid: duplicate]",
    "topic": "copy-under-fire",
}
COMMANDS = {
    **dict.fromkeys([*guided_tour.commands(), "serve"], WHEEL),
    **dict.fromkeys(["matrix", "merge"], "shards:"),
    "watch": "watch:",
}
# Too slow for `make test`, and no release goes without them.
APPLICATIONS = [
    "app:an_instance_is_killed_at_a_phase_of_its_transaction[before-commit]",
    "deployed:services_of_two_kinds_are_judged_apart",
    "drawn_applications:totals_that_survive_a_kill_are_valid_and_those_that_count_a_batch_twice_are_explained",
    "existing_clusters:a_dropped_and_a_doubled_record_are_found_while_the_pipeline_runs[3000]",
    "runtimes:the_main_job_as_processes",
    "wire:",
]


def node_id(name):
    file, is_test, test = name.partition(":")
    if not is_test:
        return f"tests/chaos/test_scenarios.py::test_scenario[{name}]"
    return f"tests/chaos/test_{file}.py" + f"::test_{test}" * bool(test)


def by_part():
    """Return the ids of each part's tests. A test that stands for several things runs once."""
    named = {
        "wheel": [WHEEL],
        "controls": CONTROLS,
        "stores": STORES.values(),
        "faults": [*SCENARIOS, *OTHER_FAULTS.values()],
        "commands": COMMANDS.values(),
        "applications": APPLICATIONS,
    }
    first = {name: part for part, names in reversed(named.items()) for name in names}
    return {part: sorted(node_id(name) for name, its in first.items() if its == part) for part in named}
