import pytest
from bakery import callers, fixtures

FUNCTIONS = [name for name in vars(callers) if name.startswith(("under_", "after_", "with_", "in_"))]


@pytest.mark.parametrize("name", [name for name in vars(callers) if name.startswith(("lock_", "claim_"))])
def test_caller(client, oven, name):
    assert client.post(f"/{name}", {"oven": oven.pk, "shop": oven.shop_id}).status_code == 200


@pytest.mark.parametrize("name", FUNCTIONS)
def test_function(oven, name):
    getattr(callers, name)(oven.pk)


def test_a_request_checks_the_result(client, oven):
    callers.checked_by_request(oven.pk)
    assert client.get("/show_oven").content == b"1"


def test_a_function_arranges_a_request(client, oven):
    callers.before_request(oven.pk)
    client.post("/lock_oven")


def test_a_module_with_a_misleading_name():
    fixtures.fit_lamp()
