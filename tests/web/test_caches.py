"""Django's caches in replays."""

import importlib

import pytest

from fencepost.web.replay.caches import share_caches
from fencepost.web.replay.messages import CacheAccess, CacheChange
from tests.web.replays import in_replay

BACKENDS = "django.core.cache.backends"


@pytest.fixture
def replay(tmp_path, listener):
    """Return a function that runs another with the caches of a new replay. All of them share their entries."""
    entries = {}
    host, port = listener.getsockname()
    configuration = {
        "default": {"BACKEND": f"{BACKENDS}.locmem.LocMemCache"},
        "dummy": {"BACKEND": f"{BACKENDS}.dummy.DummyCache"},
        "files": {"BACKEND": f"{BACKENDS}.filebased.FileBasedCache", "LOCATION": str(tmp_path)},
        "redis": {"BACKEND": f"{BACKENDS}.redis.RedisCache", "LOCATION": f"redis://{host}:{port}"},
        "same redis": {"BACKEND": f"{BACKENDS}.redis.RedisCache", "LOCATION": f"redis://{host}:{port}"},
    }

    def reply(message):
        if isinstance(message, CacheChange):
            entries.update(message.entries)
        return entries

    def run(function):
        def prepare(link):
            settings = importlib.import_module("django.conf").settings
            if not settings.configured:
                settings.configure()
            module = importlib.import_module("django.core.cache")
            module.caches = module.CacheHandler(configuration)
            kept = module.caches["redis"]
            share_caches(link, request_time=0)
            assert module.caches["redis"] is kept
            return function(module.caches)

        return in_replay(prepare, reply)

    return run


def test_every_backend_is_shared_by_its_location(replay, tmp_path):
    aliases = ["default", "dummy", "files", "redis", "same redis"]

    def lock(caches):
        return [caches[alias].add("lock", 1, timeout=0.001) for alias in aliases]

    assert replay(lock).value == [True, True, True, True, False]
    assert replay(lock).value == [False] * 5
    replay(lambda caches: caches["redis"].clear())
    assert replay(lock).value == [False, False, False, True, False]
    assert not list(tmp_path.iterdir())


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


def test_a_method_of_one_backend_is_not_imitated(replay):
    outcome = replay(lambda caches: hasattr(caches["files"], "cache_suffix"))
    assert outcome.obstacle.startswith("uses FileBasedCache.cache_suffix, which is not part of Django's cache API")
