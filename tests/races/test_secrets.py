"""Reports get uploaded from CI, so they hold no token, key or password."""

import base64
import random
import uuid

import pytest

import fencepost
from fencepost.findings.secrets import Secrets
from fencepost.races.secrets import secrets_in
from tests.races.clients import sqlite_clients

ACCOUNTS = (
    "oauth2_provider_accesstoken2",
    ["id", "password", "tokens_left", "options", "password_changed_at", "productattributevalue"],
    [
        ["1", "test", "1500", '{"api_key": "open sesame", "theme": "dark"}', "2026-01-02 03:04:05", None],
        ["2", "hunter2!", "0", "{}", None, None],
    ],
)
SETTINGS = ("settings", ["key", "value"], [["mail_password", "s3cr3t"], ["title", "Shop"]])
TOKENS = ("reset_token", ["id", "code", "purpose"], [["1", "490213", "login"]])


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("-> 1, test, 1500", "-> 1, ***, 1500"),
        ("INSERT INTO test_runs VALUES ('test')", "INSERT INTO test_runs VALUES ('***')"),
        ("Key (a)=(hunter2!) already exists", "Key (a)=(***) already exists"),
        ("charge('open sesame', 'dark')", "charge('***', 'dark')"),
        ("-> s3cr3t, Shop", "-> ***, Shop"),
        ("-> 1, 490213, login", "-> 1, ***, login"),
        ("""WHERE "pin" = 'it''s' AND name = 'ann'""", """WHERE "pin" = '***' AND name = 'ann'"""),
        ("login({'password': 'guess'})", "login({'password': '***'})"),
        ("the row with key=sk_live_4eC39HqLyjWDarjtT1zd is", "the row with key=sk_l... is"),
    ],
)
def test_a_secret_is_hidden(text, expected):
    assert secrets_in([ACCOUNTS, SETTINGS, TOKENS]).conceal(text) == expected


def test_a_secret_is_hidden_without_the_padding_of_its_column():
    assert secrets_in([("account", ["password"], [["hunter2!    "]])]).conceal("(hunter2!) exists") == "(***) exists"


@pytest.mark.parametrize(
    "text",
    [
        "UPDATE oauth2_provider_accesstoken2 SET password_changed_at = '2026-01-02 03:04:05', productattributevalue",
        'MultipleObjectsReturned: violates "auth_user_username_key" at /orders/700000001/lines/2',
        "raised OAuth2AuthenticationError in oauth2_provider_application_pkey",
    ],
)
def test_names_and_ordinary_values_stay(text):
    assert secrets_in([ACCOUNTS]).conceal(text) == text


def test_random_tokens_of_the_usual_forms_are_abbreviated():
    generator = random.Random(0)
    for _ in range(300):
        data = generator.randbytes(24)
        tokens = [
            data.hex(),
            data[:8].hex(),
            str(uuid.UUID(bytes=data[:16])),
            base64.urlsafe_b64encode(data).decode(),
            base64.b32encode(data[:10]).decode(),  # the secret of a one-time password, or the id of an AWS key
        ]
        for token in tokens:
            assert Secrets().conceal(f"({token})") == f"({token[:4]}...)"


def test_the_failure_of_a_race_has_no_secret_but_its_whole_schedule(tmp_path):
    token = "9944b09199c62bcf9418ad846dd0e4bbdfc6ee4b"  # noqa: S105 - made up

    def use(db, _who):
        ((password, uses),) = db(f"SELECT password, uses FROM account WHERE id = '{token}'")
        db(f"UPDATE account SET uses = {uses + 1}, password = '{password}'")

    with sqlite_clients(tmp_path / "accounts.db") as clients:
        clients.own(f"CREATE TABLE account AS SELECT '{token}' AS id, 'hunter2' AS password, 0 AS uses")
        with pytest.raises(fencepost.RaceFound, match=r"(?s)id = '9944\.\.\.'.*password = '\*\*\*'") as found:
            clients.race(use)
    assert token not in str(found.value)
    assert "hunter2" not in str(found.value)
    assert f'schedule="{found.value.schedule}"' in str(found.value)


def test_no_part_of_a_secret_remains_where_a_text_is_cut_off(tmp_path):
    phrase = " ".join(["open sesame"] * 30)

    def use(db, _who):
        ((uses, password),) = db("SELECT uses, password FROM account")
        db(f"UPDATE account SET uses = {uses + 1}, password = '{password}'")
        return password

    def check():
        assert clients.own.value("SELECT uses FROM account") == 2, phrase

    with sqlite_clients(tmp_path / "accounts.db") as clients:
        clients.own(f"CREATE TABLE account AS SELECT 0 AS uses, '{phrase}' AS password")
        with pytest.raises(fencepost.RaceFound) as found:
            clients.race(use, check=check)
    assert "sesame" not in str(found.value)
