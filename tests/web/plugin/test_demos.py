"""Ordinary projects, whose tests know nothing of Fencepost. Each incorrect endpoint has correct counterparts."""

import pytest

pytestmark = pytest.mark.slow

WELCOME = 'send_mail("Welcome", "", None, [customer.email])'
SHOP_FIXES = [
    ("shop/views.py", "objects.get()\n    product.stock", "objects.select_for_update().get()\n    product.stock"),
    ("shop/views.py", "= 12\n    product.save()", "= 12\n    product.save(update_fields=['price'])"),
    ("shop/views.py", "return redeem(Voucher.objects.get())", "return right_redeem_with_compare_and_set(request)"),
    ("shop/models.py", "max_length=50", "max_length=50, unique=True"),
    ("shop/views.py", 'get_or_create(name="sale")', 'create(name="sale")'),  # the loser gets a server error
    ("shop/views.py", "def wrong_sign_up", "@transaction.atomic\ndef wrong_sign_up"),
    ("shop/views.py", WELCOME, f"transaction.on_commit(lambda: {WELCOME})"),
]
BANK_FIXES = [("bank.py", " if lock else query", "")]


@pytest.mark.timeout(600)
def test_each_incorrect_django_view_is_found_and_no_correct_one(project):
    shop = project("django_shop")
    outcome = shop.run()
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

    shop.keep_regression_tests(outcome)
    messages = [
        "stock is 4, not 3",
        "stock is 4, not in [3, 3]",
        "credit_count is 2, not 1",
        "tag_count is 2, not 1",
        "wallet_count is 0, not in [1, 1]",
        "`send mail` happens before the commit",
    ]
    assert shop.run_regression_tests() == (sorted(messages), 0)
    shop.edit(SHOP_FIXES)
    assert shop.run_regression_tests("-Werror") == ([], len(messages))


def test_each_incorrect_sqlalchemy_view_is_found_with_xdist_and_no_correct_one(project):
    bank = project("sqlalchemy_bank")
    outcome = bank.run("-n2")
    assert outcome.symptoms() == {"POST /flask/wrong": {"accepted-twice"}, "POST /fastapi/wrong": {"lost-update"}}
    assert len(outcome.examined) == 4
    assert "4 passed" in outcome.output

    bank.keep_regression_tests(outcome)
    bank.keep_regression_tests(bank.run("-k", "test_fastapi and wrong"))  # above, both have one cause and one test
    assert bank.run_regression_tests() == (["balance is 70, not 40", "payout_count is 2, not 1"], 0)
    bank.edit(BANK_FIXES)
    assert bank.run_regression_tests() == ([], 2)
