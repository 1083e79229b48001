"""Reports get uploaded from CI, so they hold no token, key or password."""

import base64
import random
import uuid

import pytest

from fencepost.races.secrets import Secrets

pytestmark = pytest.mark.unit

ACCOUNTS = (
    "oauth2_provider_accesstoken2",
    ["id", "password", "tokens_left", "options", "password_changed_at", "productattributevalue"],
    [
        ["1", "test", "1500", '{"api_key": "open sesame", "theme": "dark"}', "2026-01-02 03:04:05", None],
        ["2", "hunter2!", "0", "{}", None, None],
    ],
)
SETTINGS = ("settings", ["key", "value"], [["mail_password", "s3cr3t"], ["title", "Shop"]])


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("-> 1, test, 1500", "-> 1, ***, 1500"),
        ("INSERT INTO test_runs VALUES ('test')", "INSERT INTO test_runs VALUES ('***')"),
        ("Key (a)=(hunter2!) already exists", "Key (a)=(***) already exists"),
        ("charge('open sesame', 'dark')", "charge('***', 'dark')"),
        ("-> s3cr3t, Shop", "-> ***, Shop"),
        ("""WHERE "pin" = 'it''s' AND name = 'ann'""", """WHERE "pin" = '***' AND name = 'ann'"""),
        ("login({'password': 'guess'})", "login({'password': '***'})"),
        ("the row with key=sk_live_4eC39HqLyjWDarjtT1zd is", "the row with key=sk_l... is"),
    ],
)
def test_a_secret_is_hidden(text, expected):
    assert Secrets([ACCOUNTS, SETTINGS]).conceal(text) == expected


@pytest.mark.parametrize(
    "text",
    [
        "UPDATE oauth2_provider_accesstoken2 SET password_changed_at = '2026-01-02 03:04:05', productattributevalue",
        'MultipleObjectsReturned: violates "auth_user_username_key" at /orders/700000001/lines/2',
    ],
)
def test_names_and_ordinary_values_stay(text):
    assert Secrets([ACCOUNTS]).conceal(text) == text


def test_random_tokens_of_the_usual_forms_are_abbreviated():
    generator = random.Random(0)
    for _ in range(300):
        data = generator.randbytes(24)
        for token in (data.hex(), str(uuid.UUID(bytes=data[:16])), base64.urlsafe_b64encode(data).decode()):
            assert Secrets([]).conceal(f"({token})") == f"({token[:4]}...)"
