"""The emulations of pgcrypto and uuid-ossp have the results that Python's own functions have."""

import contextlib
import functools
import hashlib
import hmac
import time
import uuid

import pytest

from fencepost.storage.postgres.connection import Client, QueryFailed
from fencepost.storage.postgres.server import EMPTY_TEMPLATE, Databases, choose_server

LENGTHS = (0, 1, 55, 56, 63, 64, 65, 119, 120, 128, 129, 300)
"""Around the ends of the blocks of each hash."""


@pytest.fixture(scope="module")
def value_of():
    server = choose_server(None)
    name = f"{server.run_name}_extensions"
    Databases(server).create(name, template=EMPTY_TEMPLATE)
    with contextlib.closing(Client(functools.partial(server.connect, name))) as client:
        client.query('CREATE SCHEMA tools; CREATE EXTENSION pgcrypto SCHEMA tools; CREATE EXTENSION "uuid-ossp"')
        yield lambda expression: client.query(f"SELECT ({expression})::text")[0][0]


@pytest.mark.parametrize("name", ["md5", "sha1", "sha224", "sha256", "sha384", "sha512"])
def test_digests_and_signatures(value_of, name):
    for length in LENGTHS:
        data = bytes(index * 7 % 256 for index in range(length))
        literal = f"decode('{data.hex()}', 'hex')"
        assert value_of(f"tools.digest({literal}, '{name}')") == "\\x" + hashlib.new(name, data).hexdigest()
        assert value_of(f"tools.hmac('a', {literal}, '{name}')") == "\\x" + hmac.digest(data, b"a", name).hex()
    assert value_of(f"tools.digest('é', '{name.upper()}')") == "\\x" + hashlib.new(name, "é".encode()).hexdigest()


def test_uuids(value_of):
    for space in ("dns", "url", "oid", "x500"):
        namespace = getattr(uuid, f"NAMESPACE_{space.upper()}")
        assert value_of(f"uuid_generate_v3(uuid_ns_{space}(), 'é')") == str(uuid.uuid3(namespace, "é"))
        assert value_of(f"uuid_generate_v5(uuid_ns_{space}(), 'é')") == str(uuid.uuid5(namespace, "é"))
    before = time.time()
    seconds = float(value_of("extract(epoch FROM uuid_extract_timestamp(uuid_generate_v1()))"))
    assert before - 1 < seconds < time.time() + 1


@pytest.mark.parametrize(
    "call", ["uuid_generate_v1()", "uuid_generate_v4()", "tools.gen_random_uuid()", "tools.gen_random_bytes(7)"]
)
def test_random_values_differ_within_a_statement(value_of, call):
    assert value_of(f"SELECT count(DISTINCT {call}) FROM generate_series(1, 100)") == "100"


@pytest.mark.parametrize("call", ["crypt('a', tools.gen_salt('bf'))", "digest('a', 'sha3-256')"])
def test_what_is_not_emulated_fails_with_the_remedy(value_of, call):
    with pytest.raises(QueryFailed, match="set FENCEPOST_DATABASE"):
        value_of(f"tools.{call}")
