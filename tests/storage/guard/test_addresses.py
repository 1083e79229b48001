"""URLs are read as libpq reads them, and written so that libpq and ``urlsplit`` read the same."""

from urllib.parse import unquote, urlsplit

import pytest
from hypothesis import given
from hypothesis import strategies as st
from psycopg.conninfo import conninfo_to_dict

from fencepost.base.errors import ConfigError
from fencepost.sandbox.endpoints import Endpoint
from fencepost.storage.guard.addresses import ServerKind, ServerURL

WORDS = st.text(st.characters(exclude_characters="\0", exclude_categories=["Cs"]), min_size=1)
URLS = st.builds(
    ServerURL,
    kind=st.just(ServerKind.POSTGRES),
    host=st.sampled_from(["db.example.com", "127.0.0.1", "::1", "/var/run/my sockets"]),
    port=st.integers(1, 65535),
    user=WORDS,
    password=WORDS,
    database=WORDS,
    parameters=st.dictionaries(st.sampled_from(["application_name", "options"]), WORDS),
)


@given(URLS)
def test_libpq_reads_what_is_written(url):
    parts = {"host": url.host, "port": str(url.port), "user": url.user, "password": url.password}
    assert conninfo_to_dict(url.text) == parts | {"dbname": url.database} | url.parameters
    assert ServerURL.parse(url.text) == url
    assert unquote(urlsplit(url.text).password) == url.password


@pytest.mark.parametrize(
    ("text", "written"),
    [
        ("postgresql+psycopg://me@host/shop?application_name=ci", "postgresql://me@host/shop?application_name=ci"),
        ("postgres://me:50%?#@x@[::1]:5433", "postgresql://me:50%25%3F%23%40x@[::1]:5433"),
        ("postgresql://host/a?dbname=b&password=p&port=1", "postgresql://:p@host:1/b"),
        ("postgresql://host:5432?application_name=a@b", "postgresql://host:5432/?application_name=a%40b"),
        ("postgresql://%2Ftmp/shop", "postgresql:///shop?host=/tmp"),
        ("postgresql://a:1,b:2", "postgresql:///?port=1,2&host=a,b"),
        ("valkey://:p@host/3", "redis://:p@host/3"),
    ],
)
def test_urls_as_people_write_them(text, written):
    assert ServerURL.parse(text).text == written


@pytest.mark.parametrize(
    "text",
    ["host=db password=s3cret", "unix://:s3cret@/tmp/r.sock", "postgresql://me:s3cret/x@host", "redis://me:s3cret"],
)
def test_a_bad_url_is_rejected_without_quoting_it(text):
    with pytest.raises(ConfigError) as refusal:
        ServerURL.parse(text)
    assert "s3cret" not in str(refusal.value)


@pytest.mark.parametrize(
    ("allowed", "endpoint", "covers"),
    [
        ("localhost:5432", Endpoint("127.0.0.1", 5432), True),
        ("127.0.0.1", Endpoint("127.0.0.1", 80), True),
        ("127.0.0.1:6379", Endpoint("127.0.0.2", 6379), False),
        ("127.0.0.1:6379", Endpoint("127.0.0.1", 6380), False),
        ("[::1]:80", Endpoint("::1", 80), True),
        ("/run/postgresql", Endpoint.of_postgres("/run/postgresql", 5432), True),
        ("/run/post", Endpoint.of_postgres("/run/postgresql", 5432), False),
    ],
)
def test_what_an_endpoint_covers(allowed, endpoint, covers):
    assert Endpoint.parse(allowed).covers(endpoint) == covers
