"""A later request, or an invariant of the user's, decides that an outcome is an error."""

import pytest

pytestmark = pytest.mark.slow

DJANGO_INVARIANTS = """
import fencepost

@fencepost.invariant
def closed_once():
    from desk.models import TicketLog
    assert TicketLog.objects.count() <= 1, "closed twice"

@fencepost.invariant
def load_is_counted():
    from desk.models import Agent
    return all(agent.load == agent.assignment_set.count() for agent in Agent.objects.all())

@fencepost.invariant
def has_a_ticket():
    from desk.models import Ticket
    return Ticket.objects.exists()

@fencepost.invariant
def has_a_typo():
    return Tiket.objects.exists()
"""
DJANGO_FIXES = [
    ("desk/views.py", "from django.db.models", "from django.db import transaction\nfrom django.db.models"),
    ("desk/views.py", "def assign", "@transaction.atomic\ndef assign"),
    ("desk/views.py", "def close", "@transaction.atomic\ndef close"),
    ("desk/views.py", "Ticket.objects.get()", "Ticket.objects.select_for_update().get()"),
]
SQLALCHEMY_INVARIANTS = """
import fencepost
from bank import Account, Payout, Session
from sqlalchemy import func, select

MONEY = select(Account.balance + select(func.coalesce(func.sum(Payout.amount), 0)).scalar_subquery())

@fencepost.invariant
def a_given_session(session):
    return session.scalar(MONEY) == 100

@fencepost.invariant
async def an_async_session(session):
    return await session.scalar(MONEY) == 100

@fencepost.invariant
def its_own_session():
    with Session() as session:
        return session.scalar(MONEY) == 100
"""


def errors_of(outcome):
    return {finding["message"] for finding in outcome.report["findings"] if finding["harmful"]}


def test_a_note_becomes_an_error_if_a_later_request_of_the_test_breaks(project):
    desk = project("django_desk")
    blind = desk.run("-k", "blind")
    assert (errors_of(blind), set(blind.symptoms(harmful=False))) == (set(), {"POST /close", "POST /add_queue"})

    looking = desk.run("-k", "looking")
    assert errors_of(looking) == {
        "if POST /close is sent twice at once, GET /show_closing is broken from then on",
        "if the server crashes during POST /close, GET /show_closing is broken from then on",
        "if the server crashes during POST /add_queue, GET /list_queues is broken from then on",
    }
    assert "a later request responds 500: MultipleObjectsReturned" in looking.output
    desk.keep_regression_tests(looking)
    messages, passed = desk.run_regression_tests()
    assert (len(messages), passed) == (3, 0)


def test_a_retry_or_a_request_of_any_test_tells_look_alike_races_apart(project):
    outcome = project("django_followers").run()
    races = {
        each["endpoints"][0].split("/")[1]: each
        for each in outcome.report["findings"]
        if each["scenario"] in ("double_submit", "two_users")
    }
    assert {view: (race["rule"], race["symptom"]) for view, race in races.items()} == {
        "book": ("harm", "broken-from-then-on"),
        "light": ("harm", "broken-from-then-on"),
        "sweep": ("log", "duplicate-rows"),
        "order_juice": ("harm", "lost-update"),
        "order_tea": ("repaired", "lost-update"),
        "join": ("harm", "broken-from-then-on"),
        "enroll": ("repaired", "half-done"),
    }
    assert races["light"]["difference"] == "GET /show_bill/<int:pk> reports due 10; a run without the race gives 5"
    assert races["book"]["reproduce"].endswith("'test_club.py::test_writing[book]' test_club.py::test_earlier_reader")
    assert not any(endpoint["obstacles"] for endpoint in outcome.report["endpoints"].values())


def test_the_finding_of_a_reader_in_another_worker_can_be_accepted_and_fixed(project):
    club = project("django_followers")
    club.keep_regression_tests(club.run("-n2", "-k", "earlier_reader or book", "--fencepost-accept"))
    accepted = club.directory / "fencepost-accepted.toml"
    assert "broken-from-then-on" in accepted.read_text()
    club.run("test_club.py::test_writing[book]", "--fencepost-accept")
    assert "broken-from-then-on" in accepted.read_text()

    assert club.run_regression_tests() == (["bookinglog_count is 2, not 1"], 0)
    club.edit([("club/views.py", "Court.objects.get(", "Court.objects.select_for_update().get(")])
    assert club.run_regression_tests() == ([], 1)


def test_an_invariant_is_checked_after_races_and_crashes_wherever_it_holds_without_them(project):
    desk = project("django_desk")
    (desk.directory / "conftest.py").write_text(DJANGO_INVARIANTS)
    outcome = desk.run("-k", "assigning or closing and blind")
    assert errors_of(outcome) == {
        "if POST /close is sent twice at once, the invariant `closed_once` is broken",
        "if the server crashes during POST /assign, the invariant `load_is_counted` is broken",
    }
    assert "note: the invariant raised AssertionError: closed twice" in outcome.output
    assert "has_a_ticket only where it holds without a race (in test_desk.py::test_assigning, it returned False)" in (
        outcome.output
    )
    (error,) = outcome.report["errors"]
    assert error.startswith("the invariant has_a_typo was never checked")
    assert "it raised NameError" in error

    desk.keep_regression_tests(outcome)
    output = desk.run_plain("-k", "test_regression_").stdout
    assert "check raised AssertionError: raised AssertionError: closed twice" in output
    assert "assert 'returned False' is None" in output
    desk.edit(DJANGO_FIXES)
    assert desk.run_regression_tests() == ([], 2)


def test_an_invariant_of_sqlalchemy_takes_a_session_or_makes_its_own(project):
    bank = project("sqlalchemy_bank")
    (bank.directory / "conftest.py").write_text(SQLALCHEMY_INVARIANTS)
    outcome = bank.run("-k", "fastapi and right or flask and wrong")
    assert outcome.report["invariants"] == ["a_given_session", "an_async_session", "its_own_session"]
    assert outcome.output.count("only where it holds") == 3
    assert outcome.output.count("with rows that were changed for a race, it returned False") == 3  # a lower balance
    assert outcome.symptoms() == {"POST /flask/wrong": {"broken-invariant"}}
