"""Ordinary projects, whose tests know nothing of Fencepost. Each incorrect endpoint has correct counterparts."""


def test_each_incorrect_django_view_is_found_and_no_correct_one(project):
    outcome = project("django_shop").run()
    assert outcome.symptoms() == {
        "POST /wrong/buy": {"lost-update"},
        "POST /wrong/redeem": {"accepted-twice"},
        "POST /wrong/set_price": {"lost-update"},
        "POST /wrong/sign_up": {"half-done"},
        "POST /wrong/tag": {"broken-from-then-on"},
        "POST /wrong/welcome": {"effect-before-commit"},
    }
    assert len(outcome.examined) == 13
    assert "13 passed" in outcome.output
    assert outcome.exit_status == 1


def test_each_incorrect_sqlalchemy_view_is_found_with_xdist_and_no_correct_one(project):
    outcome = project("sqlalchemy_bank").run("-n2")
    assert outcome.symptoms() == {"POST /flask/wrong": {"accepted-twice"}, "POST /fastapi/wrong": {"lost-update"}}
    assert len(outcome.examined) == 4
    assert "4 passed" in outcome.output
