"""The caches of Django and of cachelib in replays."""

import importlib
from itertools import pairwise
from unittest import mock

import cachelib
import flask
import flask_caching
import freezegun
import pytest
import redis

from fencepost.web.execution.actors import continues_memoization
from fencepost.web.replay.caches import share_caches
from fencepost.web.replay.messages import CacheAccess, CacheChange, RedisPacket
from fencepost.web.replay.redis_clients import relay_redis
from tests.web.replays import in_replay, is_untouched

BACKENDS = "django.core.cache.backends"


@pytest.fixture
def reply():
    """Stands for an examiner, with which all replays share their entries."""
    entries = {}

    def reply(message):
        if isinstance(message, RedisPacket):
            return b"-NOAUTH this is the examiner\r\n"
        if isinstance(message, CacheChange):
            entries.update(message.entries)
        return entries

    return reply


@pytest.fixture
def replay(tmp_path, listener, reply):
    """Return a function that runs another with the Django caches of a new replay."""
    host, port = listener.getsockname()
    configuration = {
        "default": {"BACKEND": f"{BACKENDS}.locmem.LocMemCache"},
        "dummy": {"BACKEND": f"{BACKENDS}.dummy.DummyCache"},
        "files": {"BACKEND": f"{BACKENDS}.filebased.FileBasedCache", "LOCATION": str(tmp_path)},
        "redis": {"BACKEND": f"{BACKENDS}.redis.RedisCache", "LOCATION": f"redis://{host}:{port}"},
        "django-redis": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{host}:{port}"},
        "same redis": {"BACKEND": f"{BACKENDS}.redis.RedisCache", "LOCATION": f"redis://{host}:{port}"},
    }

    def run(function, *, has_redis=False):
        def prepare(link):
            settings = importlib.import_module("django.conf").settings
            if not settings.configured:
                settings.configure()
            module = importlib.import_module("django.core.cache")
            module.caches = module.CacheHandler(configuration)
            kept = module.caches["redis"]
            share_caches(link, request_time=0, has_redis=has_redis)
            relay_redis(link, request_time=0)
            assert module.caches["redis"] is kept
            return function(module.caches)

        return in_replay(prepare, reply)

    return run


@pytest.mark.slow
@pytest.mark.essential
def test_every_backend_is_shared_by_its_location(replay, tmp_path):
    aliases = ["default", "dummy", "files", "redis", "same redis"]

    def lock(caches):
        return [caches[alias].add("lock", 1, timeout=0.001) for alias in aliases]

    assert replay(lock).value == [True, True, True, True, False]
    assert replay(lock).value == [False] * 5
    replay(lambda caches: caches["redis"].clear())
    assert replay(lock).value == [False, False, False, True, False]
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
def test_each_command_of_a_server_is_one_step(replay):
    def use(caches):
        cache = caches["redis"]
        cache.set_many({"a": 1, "b": 2})
        cache.decr("a")
        cache.get_or_set("c", 3)
        cache.delete_many(iter(["b"]))
        return cache.get_many(iter("abc"))

    outcome = replay(use)
    assert outcome.value == {"a": 0, "c": 3}
    operations = [message.operation for message in outcome.messages if isinstance(message, CacheAccess)]
    assert operations == ["set_many", "incr", "get", "add", "get", "delete_many", "get_many"]


@pytest.mark.slow
def test_a_method_of_one_backend_is_not_imitated(replay):
    outcome = replay(lambda caches: hasattr(caches["files"], "cache_suffix"))
    assert outcome.obstacle.startswith("uses FileBasedCache.cache_suffix, which is not part of Django's cache API")


@pytest.mark.slow
@pytest.mark.essential
@pytest.mark.parametrize("alias", ["redis", "django-redis"])
def test_a_cache_in_redis_uses_that_of_the_examiner_if_there_is_one(replay, listener, alias):
    def use(caches):
        with pytest.raises(redis.AuthenticationError, match="this is the examiner"):
            caches[alias].get("key")

    assert {type(message) for message in replay(use, has_redis=True).messages} == {RedisPacket}
    assert is_untouched(listener)


@pytest.fixture
def replay_with_cachelib(reply):
    def run(function, request_time=0):
        def prepare(link):
            share_caches(link, request_time, has_redis=False)
            return function()

        return in_replay(prepare, reply)

    return run


@pytest.mark.slow
@pytest.mark.essential
def test_every_backend_of_cachelib_is_shared(replay_with_cachelib, tmp_path, listener):
    caches = [
        cachelib.SimpleCache(),
        cachelib.SimpleCache(),
        cachelib.NullCache(),
        cachelib.FileSystemCache(str(tmp_path), threshold=0),
        cachelib.RedisCache(*listener.getsockname()),
    ]

    def lock():
        return [cache.add("lock", 1) for cache in caches]

    assert replay_with_cachelib(lock).value == [True] * 5
    replay_with_cachelib(lambda: caches[1].clear())  # noqa: PLW0108 - the replay replaces that method
    assert replay_with_cachelib(lock).value == [False, True, False, False, False]
    assert not list(tmp_path.iterdir())
    assert is_untouched(listener)


@pytest.mark.slow
def test_each_operation_of_cachelib_is_one_step(replay_with_cachelib):
    cache = cachelib.SimpleCache()
    cache.set("of the test", 5, timeout=0)

    def use():
        cache.set_many({"a": 1, "b": 2})
        cache.inc("of the test")
        cache.dec("a")
        cache.delete_many("b")

    accesses = [message for message in replay_with_cachelib(use).messages if isinstance(message, CacheAccess)]
    assert [(access.operation, *access.keys) for access in accesses] == [
        ("set_many", "a", "b"),
        ("inc", "of the test"),
        ("dec", "a"),
        ("delete_many", "b"),
    ]
    assert replay_with_cachelib(lambda: cache.get_dict("of the test", "a", "b")).value == {
        "of the test": 6,
        "a": 0,
        "b": None,
    }


def test_the_versions_of_memoized_functions_take_no_steps_of_their_own(replay_with_cachelib):
    app = flask.Flask(__name__)
    cache = flask_caching.Cache(app, config={"CACHE_TYPE": "SimpleCache"})

    @cache.memoize()
    def price():
        return 5

    def use():
        with app.app_context():
            price()
            cache.delete_memoized(price)
            cache.delete_memoized(price)
            cache.get("lock")

    with app.app_context():
        price()
    accesses = [message for message in replay_with_cachelib(use).messages if isinstance(message, CacheAccess)]
    steps = [access for previous, access in pairwise([None, *accesses]) if not continues_memoization(access, previous)]
    assert [step.operation for step in steps] == ["get_many", "get_many", "get"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("clock", "request_time"),
    [
        (lambda: freezegun.freeze_time("1970-01-01 00:01:40"), 100),
        (lambda: mock.patch("cachelib.simple.time", return_value=100), 10**9),
    ],
    ids=["frozen", "mocked"],
)
def test_the_entries_of_cachelib_have_the_age_that_they_had_in_the_test(replay_with_cachelib, clock, request_time):
    cache = cachelib.SimpleCache()
    with mock.patch("cachelib.simple.time", return_value=90):
        cache.set("expired", 1, timeout=5)
        cache.set("valid", 2, timeout=15)
    with clock():
        assert replay_with_cachelib(lambda: cache.get_many("expired", "valid"), request_time).value == [None, 2]
