"""Tasks, commands and named functions are units of work, and run as their queues would run them."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.web.data.options import parse_functions
from fencepost.web.replay.effects.mocks import lock_among

CELERY = "task depot.celery_tasks."
OTHERS = "task depot.other_tasks."


def findings_of(outcome, scenario):
    return {each["endpoints"][0]: each for each in outcome.report["findings"] if each["scenario"] == scenario}


def verdicts_of(outcome, scenario):
    return {name: (each["symptom"], each["rule"]) for name, each in findings_of(outcome, scenario).items()}


@pytest.mark.slow
def test_a_celery_task_is_run_as_its_configuration_allows(project):
    outcome = project("django_workers").run("--fencepost-pairs=0", "test_celery.py")
    assert len(outcome.examined) == 13
    assert verdicts_of(outcome, "double_submit") == {
        f"{CELERY}early_ack": ("effect-twice", "harm"),
        f"{CELERY}collides": ("server-error", "exception"),
        f"{CELERY}mocked_lock": ("effect-twice", "mocked-lock"),
    }
    assert verdicts_of(outcome, "crash") == {
        f"{CELERY}late_ack": ("effect-twice", "harm"),
        f"{CELERY}pid_lock": ("effect-twice", "harm"),
        f"{CELERY}retried": ("effect-twice", "harm"),
        f"{CELERY}count_reminder": ("applied-twice", "harm"),
    }
    races, crashes = findings_of(outcome, "double_submit"), findings_of(outcome, "crash")
    assert races[f"{CELERY}collides"]["message"].endswith("IntegrityError on the constraint depot_parcel_pkey")
    assert "fencepost_exclusive" in races[f"{CELERY}early_ack"]["notes"][-1]
    assert "with acks_late" in crashes[f"{CELERY}late_ack"]["notes"][-1]
    assert outcome.report["skipped"]["overlap"] == {"it is listed in fencepost_exclusive": [f"{CELERY}nightly"]}
    (not_redelivered,) = outcome.report["skipped"]["redelivery"].values()
    assert f"{CELERY}locked_early_ack" in not_redelivered
    assert any("mocked the lock billing_lock," in caveat for caveat in outcome.report["caveats"])


@pytest.mark.slow
def test_the_other_queues_commands_and_functions_follow_their_own_rules(project):
    outcome = project("django_workers").run("--fencepost-pairs=0", "test_others.py")
    run_again = {
        *("command collect", "command settle", "function depot.jobs.renew", "function depot.jobs.Scheduler.tick"),
        *(f"{OTHERS}rq_retried", "task dramatiq_collect"),
    }
    only_once = {f"{OTHERS}rq_collect", f"{OTHERS}django_collect", "task huey_collect"}
    assert outcome.examined == {*run_again, *only_once, "task huey_locked"}
    assert verdicts_of(outcome, "double_submit") == dict.fromkeys(run_again | only_once, ("effect-twice", "harm"))
    assert verdicts_of(outcome, "crash") == dict.fromkeys(run_again, ("effect-twice", "harm"))


@pytest.mark.slow
def test_a_retry_gets_the_message_that_its_queue_would_deliver(project):
    outcome = project("django_workers").run("--fencepost-pairs=0", "test_retries.py")
    assert len(outcome.examined) == 6
    assert outcome.symptoms() == {
        "task lost": {"applied-twice"},
        "task depot.retried_tasks.returns_retry": {"applied-twice"},
    }


@pytest.mark.slow
def test_a_task_starts_as_soon_as_it_is_enqueued(project):
    outcome = project("django_workers").run("--fencepost-pairs=0", "--fencepost-only=POST *", "test_views.py")
    senders = ["celery", "django", "dramatiq", "hasty", "huey", "mocked", "rq"]
    assert verdicts_of(outcome, "early_start") == {
        "POST /approve/<int:pk>": ("lost-update", "harm"),
        **{f"POST /ship/{sender}": ("server-error", "exception") for sender in senders},
    }
    assert {f"POST /ship/{sender}" for sender in ("delayed", "on_commit", "patient")} <= outcome.examined
    finding = findings_of(outcome, "early_start")["POST /ship/mocked"]
    assert finding["message"] == (
        "if the task depot.celery_tasks.label_parcel starts as soon as POST /ship/mocked has enqueued it,"
        " it fails with DoesNotExist"
    )
    assert finding["location"]["function"] == "ship"
    assert "on_commit" in finding["help"]
    assert any("no test writes by calling depot.jobs.renew" in caveat for caveat in outcome.report["caveats"])


@pytest.mark.slow
def test_tasks_and_commands_of_flask_get_their_application_context(project):
    outcome = project("flask_tasks").run()
    assert len(outcome.examined) == 4
    assert outcome.symptoms() == {
        "command sell": {"lost-update"},
        "task bake": {"lost-update"},
        "POST /batches": {"effect-before-commit", "server-error"},
    }


@pytest.mark.slow
def test_the_regression_tests_of_tasks_pass_after_the_fixes(project):
    depot = project("django_workers")
    selection = "count_reminder or (collides and not retries) or approval or (late_ack and not key)"
    outcome = depot.run("--fencepost-pairs=0", "-k", selection)
    depot.keep_regression_tests(outcome)
    before = depot.run_plain("-k", "test_regression_").stdout
    assert "5 failed" in before
    assert "starts as soon as POST /approve/<int:pk> has enqueued it" in before
    depot.edit(
        [
            (
                "depot/celery_tasks.py",
                "def late_ack(pk):\n    collect_under_row_lock(pk",
                "def late_ack(pk):\n    collect_under_row_lock(pk, key='a'",
            ),
            ("depot/celery_tasks.py", "filter(pk=pk).update(reminders", "filter(pk=pk, reminders=0).update(reminders"),
            ("depot/celery_tasks.py", "Parcel.objects.create(", "Parcel.objects.get_or_create("),
            (
                "depot/views.py",
                "celery_tasks.label_invoice.delay(pk)",
                "transaction.on_commit(lambda: celery_tasks.label_invoice.delay(pk))",
            ),
        ]
    )
    assert depot.run_regression_tests() == ([], 5)


@pytest.mark.parametrize(
    ("names", "lock"),
    [
        (("advisory_lock", "__enter__"), "advisory_lock"),
        (("FileLock", "acquire"), "FileLock"),
        (("cache", "add"), "cache.add"),
        (("cache", "get"), ""),
        (("lock_account",), ""),
        (("Block", "add"), ""),
    ],
)
def test_a_mocked_lock_is_known_by_its_name(names, lock):
    assert lock_among(names) == lock


def test_a_function_needs_its_module():
    with pytest.raises(ConfigError, match="'renew' in fencepost_functions"):
        parse_functions(["renew"])
