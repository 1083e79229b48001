"""Projects whose tests have one user, and plenty of everything."""

import pytest

from fencepost.web.scenarios.rivals.worklist import ALREADY_FOUND, SAME_FOR_ALL
from tests.web.scenarios.support import contentions


def scenarios(outcome, endpoint):
    return {exploration["scenario"] for exploration in outcome.report["endpoints"][endpoint]["explorations"]}


@pytest.mark.slow
def test_django_users_compete_whichever_way_they_log_in(project):
    outcome = project("django_market").run()
    assert contentions(outcome) == [
        ("POST /wrong/book", "accepted-twice", "market_booking", "two users with market_event.capacity set to 1"),
        ("POST /wrong/checkout", "accepted-twice", "market_product", "two users with market_product.stock set to 2"),
        ("POST /wrong/join", "accepted-twice", "market_invitation", "two users"),
        ("POST /wrong/join", "accepted-twice", "market_invitation", None),
        ("POST /wrong/redeem", "accepted-twice", "market_redemption", "two users"),
        ("POST /wrong/restock", "lost-update", "market_product", "two users"),
        ("POST /wrong/sample", "lost-update", "market_product", "two users"),
        ("POST /wrong/seat", "accepted-twice", "market_seat", "two users"),
        ("POST /wrong/seat", "accepted-twice", "market_seat", None),
        ("POST /wrong/withdraw", "accepted-twice", "market_wallet", "one user with market_wallet.balance set to 12.50"),
    ]
    assert "if two users send POST /wrong/seat" in outcome.output
    assert "POST /wrong/seat is sent twice" not in outcome.summary
    assert "with market_product.stock set to 2, so that there is enough for only one request" in outcome.output
    for name in ("checkout", "redeem", "seat"):
        assert "two_users" in scenarios(outcome, f"POST /right/{name}")
    for name in ("withdraw", "remove_product"):
        assert "two_users" not in scenarios(outcome, f"POST /right/{name}")
    skipped = outcome.report["skipped"]
    assert skipped["two_users"] == {
        "neither user would read a row that the other one writes": ["POST /right/withdraw", "POST /wrong/withdraw"],
        SAME_FOR_ALL: ["POST /right/remove_product"],
    }
    assert "POST /wrong/restock" in skipped["last_one"][ALREADY_FOUND]
    assert not any("POST /right/seat" in names for names in skipped["last_one"].values())
    assert not any("POST /right/checkout" in names for names in skipped["last_one"].values())
    assert not any(map(outcome.obstacles, outcome.examined))
    assert "13 passed" in outcome.output


@pytest.mark.slow
def test_sqlalchemy_users_compete_or_the_report_says_why_not(project):
    outcome = project("sqlalchemy_tickets").run()
    assert contentions(outcome) == [
        ("POST /wrong/book", "accepted-twice", "tickets", "two users with shows.capacity set to 3"),
        ("POST /wrong/buy", "accepted-twice", "shows", "two users with shows.capacity set to 1"),
        ("POST /wrong/preview", "accepted-twice", "tickets", "two users with tickets as after 999 earlier requests"),
        ("POST /wrong/rush", "lost-update", "shows", None),
    ]
    for endpoint in ("POST /right/book", "POST /right/buy/<uuid:user_id>", "POST /right/host/<uuid:user_id>"):
        assert "two_users" in scenarios(outcome, endpoint)
    assert outcome.obstacles("POST /right/adopt") == ["was not tried with two users"]
    reason = "a copy of the test's user gets the response 403 instead of 200"
    assert "POST /right/adopt" in outcome.report["skipped"]["two_users"][reason]
    assert "9 passed" in outcome.output


@pytest.mark.slow
def test_a_table_of_users_with_an_unusual_name_can_be_declared(project):
    kitchen = project("flask_kitchen")
    unaware = kitchen.run("-k", "taste")
    assert (unaware.exit_status, unaware.summary.count("fencepost_users")) == (0, 1)
    aware = kitchen.run("-k", "taste", "-o", "fencepost_users=cook chef")
    assert contentions(aware) == [("POST /pots/<int:key>/taste", "lost-update", "pot", "two users")]
    assert aware.report["caveats"] == ["chef in fencepost_users is no table of the database; correct or remove it"]
