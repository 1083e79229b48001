import pytest
from bakery import unseen
from bakery.models import Cake
from hypothesis import given, settings
from hypothesis import strategies as st


@settings(max_examples=3, database=None)
@given(st.integers(1, 100))
def test_with_hypothesis(cents):
    unseen.tip(cents)


def test_a_function_that_writes_and_raises():
    with pytest.raises(PermissionError):
        unseen.count_wrong_code()


def test_a_function_that_the_sandbox_stops():
    unseen.print_receipt()


def test_a_function_whose_replays_differ():
    unseen.count_erratically()


@pytest.mark.parametrize("rings_bell", [False, True])
def test_a_branch_that_the_sandbox_stops(rings_bell):
    unseen.heat(rings_bell=rings_bell)


@pytest.mark.parametrize("day", range(10))
def test_a_function_that_writes_only_in_its_last_test(day):
    unseen.seldom(is_due=day == 9)


def test_calls_that_no_test_makes_itself():
    unseen.Sale()
    list(unseen.sales())
    unseen.TipForm({}).is_valid()


def test_an_override_that_the_orm_calls():
    Cake.objects.create(name="Torte")
