"""Views of Django that a test calls with a request from ``RequestFactory``."""

import pytest

pytestmark = pytest.mark.slow


def test_classes_functions_and_coroutines_are_examined(project):
    shop = project("django_factory")
    outcome = shop.run("--fencepost-setting=ATOMIC_REQUESTS=True")
    assert "9 passed" in outcome.output
    assert outcome.symptoms() == {
        "POST shop.views.TopUp": {"lost-update"},
        "POST shop.views.Wallets.reward": {"lost-update"},
    }
    correct = ("Close", "Withdraw", "open_wallet", "test_drive", "open_later", "OpenLater")
    assert outcome.examined == {*outcome.symptoms(), *(f"POST shop.views.{name}" for name in correct)}
    assert outcome.report["endpoints"].keys() - outcome.examined == {"function shop.views.context_with_wallet"}

    shop.keep_regression_tests(outcome)
    messages, passed = shop.run_regression_tests()
    assert (len(messages), passed) == (2, 0)


def test_a_run_with_only_the_views_of_fixtures_says_why_it_has_examined_nothing(project):
    outcome = project("django_factory").run("-k", "test_a_fixture")
    assert outcome.exit_status != 0
    (error,) = outcome.report["errors"]
    assert error.startswith("POST shop.views.open_wallet is a view that a fixture or a library calls directly")
