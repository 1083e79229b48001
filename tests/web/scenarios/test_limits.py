"""Limits that only a history of earlier requests can reach."""

import pytest

from fencepost.web.scenarios.rivals.limits import MAX_REQUESTS, Answer, last_accepted
from tests.web.scenarios.support import contentions


@pytest.mark.parametrize("limit", [1, 2, 3, 10, 11, 100, 1000, 2500, MAX_REQUESTS])
def test_the_search_leaves_room_for_exactly_one_request(limit):
    assert last_accepted(lambda earlier: Answer.ACCEPTED if earlier < limit else Answer.REFUSED, 100) == limit - 1


def test_it_takes_one_run_to_see_that_there_is_no_limit():
    answers = [Answer.ACCEPTED]
    assert last_accepted(lambda _: answers.pop(), 100) is None


@pytest.mark.parametrize(("failing", "expected"), [(2**15, None), (5, 4)])
def test_a_constraint_is_a_limit_but_an_overflow_is_not(failing, expected):
    assert last_accepted(lambda earlier: Answer.ACCEPTED if earlier < failing else Answer.FAILED, 100) == expected


FIXES = [
    ("Team.objects.get(pk=1)", "Team.objects.select_for_update().get(pk=1)"),
    ("Team.objects.get(id=1)", "Team.objects.select_for_update().get(id=1)"),
    ("    if meter.used >= 100:\n        return False\n", ""),
    ("filter(pk=meter.pk)", "filter(pk=meter.pk, used__lt=100)"),
    ("filter(pk=user.pk).update(balance", "filter(pk=user.pk, balance__gte=-170).update(balance"),
]


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_each_kind_of_limit_is_exceeded_until_it_is_fixed(project):
    quotas = project("django_quotas")
    outcome = quotas.run()
    assert [(endpoint, contention) for endpoint, _, _, contention in contentions(outcome) if contention] == [
        ("POST /wrong/call", "one user with quotas_user.calls as after 2 earlier requests"),
        ("POST /wrong/daily", "one user with quotas_upload as after 4 earlier requests"),
        ("POST /wrong/join", "two users with quotas_user as after 3 earlier requests"),
        ("POST /wrong/meter", "one user with quotas_meter.used as after 99 earlier requests"),
        ("POST /wrong/overdraft", "one user with quotas_user.balance as after 9 earlier requests"),
        ("POST /wrong/plan", "two users with quotas_project as after 9 earlier requests"),
        ("POST /wrong/storage", "one user with quotas_upload as after 2,499 earlier requests"),
    ]
    expected = {endpoint: {"accepted-twice"} for endpoint in outcome.examined if "/wrong/" in endpoint}
    assert outcome.symptoms() == expected | {"POST /wrong/call": {"accepted-twice", "lost-update"}}
    assert outcome.symptoms(harmful=False) == {"POST /wrong/daily": {"lost-update"}}
    assert outcome.report["skipped"]["last_one"] == {}

    quotas.keep_regression_tests(outcome)
    selection = ("-k", "test_regression_ and (plan or join or meter or overdraft)")
    failures, passes = quotas.run_regression_tests(*selection)
    assert (len(failures), passes) == (4, 0)
    quotas.edit([("quotas/views.py", old, new) for old, new in FIXES])
    assert quotas.run_regression_tests(*selection) == ([], 4)
