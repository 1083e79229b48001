"""The reproducers that users have saved from earlier releases can still import their tools."""

import importlib

import pytest

pytestmark = pytest.mark.unit

RELEASED_TOOLS = {
    "fencepost": """
        at_once awaited before_statement begin_call beside_a_copy both_halfway cancelled confirm_bug copied_within did
        in_a_copy in_own_loop in_turns in_two_threads interrupted killed meanwhile python temporary_server while_read
        while_written
    """,
    "fencepost.program.clocks": "set_clock",
    "fencepost.program.django_connections": "django_connection_of",
    "fencepost.program.effect_log": "killed_at_effect show_effects times_called",
    "fencepost.program.effects": "stub_effects",
    "fencepost.program.file_patch": "file_operations",
    "fencepost.program.forks": "child_ends_within forked_in_advance run_exit_handlers",
    "fencepost.program.inside": "did",
    "fencepost.program.network": """
        before_statement both_halfway cancelled_unanswered disconnected killed statements unanswered without_memory
    """,
    "fencepost.program.postgres": """
        before_statement both_halfway disconnected killed unanswered while_read while_written
    """,
    "fencepost.program.postgres_admin": "limit_lock_waits other_sessions plan_for_small_tables while_read",
    "fencepost.program.postgres_faults": """
        automatic_commits before_statement disconnected killed statements unanswered watch_statements while_written
    """,
    "fencepost.program.power_loss": "integrity_check restore_files unpacked",
    "fencepost.program.recovery": "as_if_already_open",
    "fencepost.program.shared_connections": "forks_share_connection",
    "fencepost.program.skipped_time": "control_time skip_time",
    "fencepost.program.sqlalchemy_engines": "warm_up_engines",
    "fencepost.program.sqlite": "during_write statements",
    "fencepost.program.threads": "other_threads",
    "fencepost.program.turns": "begin_call in_turns",
    "fencepost.program.worker_drivers": """
        failpoints_in_asyncpg failpoints_in_psycopg failpoints_in_redis failpoints_in_sqlite
    """,
    "fencepost.program.worker_events": """
        exceed_time_limit kill_worker lose_statement_result outlast_lease pause_briefly pause_worker stop_worker
        takes_new_job pause_until_takeover
    """,
    "fencepost.program.worker_proxy": "failpoints_in_postgres",
    "fencepost.program.worker_script": "conclude enqueue_or_exit scratch_deployment use_empty_postgres use_empty_redis",
    "fencepost.program.worker_startup": "join_deployment put_jobs run_worker",
}
"""What the reproducers of all releases import from each module. Add to this table, but remove nothing."""


@pytest.mark.parametrize("path", RELEASED_TOOLS)
def test_a_module_still_has_its_released_tools(path):
    module = importlib.import_module(path)
    assert [name for name in RELEASED_TOOLS[path].split() if not callable(getattr(module, name, None))] == []
