"""Views of Django that a test calls with a request from ``RequestFactory``."""

import pytest

pytestmark = pytest.mark.slow


def test_classes_are_examined_and_functions_are_reported(project):
    shop = project("django_factory")
    outcome = shop.run("--fencepost-setting=ATOMIC_REQUESTS=True")
    assert "8 passed" in outcome.output
    assert outcome.symptoms() == {
        "POST shop.views.TopUp": {"lost-update"},
        "POST shop.views.Wallets.reward": {"lost-update"},
    }
    assert outcome.examined == {*outcome.symptoms(), "POST shop.views.Close", "POST shop.views.Withdraw"}
    assert outcome.report["endpoints"].keys() - outcome.examined == {
        f"POST shop.views.{name}" for name in ("open_wallet", "test_drive", "open_later", "OpenLater")
    }
    assert "request it through the test client" in outcome.obstacles("POST shop.views.open_wallet")[0]

    shop.keep_regression_tests(outcome)
    messages, passed = shop.run_regression_tests()
    assert (len(messages), passed) == (2, 0)


def test_a_run_with_only_function_views_says_why_it_has_examined_nothing(project):
    outcome = project("django_factory").run("-k", "test_open")
    assert outcome.exit_status != 0
    (error,) = outcome.report["errors"]
    assert error == "nothing was examined: no writing request could be replayed, for the reasons above"
    assert "is a function view or an async view that its test calls directly" in " ".join(outcome.summary.split())
