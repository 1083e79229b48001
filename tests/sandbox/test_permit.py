"""The data that describes a sandbox."""

import itertools

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.base.errors import ConfigError
from fencepost.sandbox.confinement import ranges_between
from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.permit import Permit
from fencepost.sandbox.policy import Policy
from fencepost.storage.guard.addresses import ServerURL


def test_a_permit_reaches_another_process_unchanged():
    policy = Policy.of("[::1]:80, example.invalid", "/a,b c", ["git"])
    permit = Permit(
        directory="/run", paths=("/é",), servers=(Endpoint("/run/s"),), postgres_databases=("d",), policy=policy
    )
    assert Permit.decode(permit.encode()) == permit


def test_a_policy_is_repeated_as_options_and_extended_by_the_environment(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("FENCEPOST_ALLOW_PATHS", "/data,/cache")
    policy = Policy.of("host:1", "here", "git")
    assert policy.arguments == ["--allow-host", "host:1", "--allow-path", f"{tmp_path}/here", "--allow-program", "git"]
    assert policy.with_environment().paths == (f"{tmp_path}/here", "/data", "/cache")


def test_a_bad_host_is_not_quoted():
    with pytest.raises(ConfigError, match=r"^invalid value for --allow-host; expected HOST[^@]*$"):
        Policy.of("redis://:secret@host:1")


@given(st.sets(st.integers(0, 30)))
def test_the_free_ranges_hold_exactly_the_free_ports_and_do_not_touch(taken):
    ranges = ranges_between(range(5, 25), taken)
    assert list(itertools.chain(*ranges)) == sorted(set(range(5, 25)) - taken)
    assert all(ranges)
    assert all(earlier.stop < later.start for earlier, later in itertools.pairwise(ranges))


@pytest.mark.parametrize(
    ("url", "expected"),
    [
        ("redis://host", "host:6379"),
        ("postgresql://host:1/shop", "host:1"),
        ("postgresql://host/shop", "host:7 host:5432"),
        ("postgresql://one:1,two:2/shop", "one:1 two:2"),
        ("postgresql:///shop?host=/run/pg&port=1", "/run/pg/.s.PGSQL.1 localhost:1"),
    ],
)
def test_the_kernel_learns_each_way_to_a_server(url, expected, monkeypatch):
    monkeypatch.setenv("PGPORT", "7")
    monkeypatch.setenv("PGHOSTADDR", "127.0.0.9")
    assert " ".join(map(str, ServerURL.parse(url).possible_endpoints())) == expected
