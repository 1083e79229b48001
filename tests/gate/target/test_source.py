"""What is read from the source of a check file before it is imported."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.target.source import Source
from fencepost.storage.registry import FILES, POSTGRES, REDIS
from tests.check_files import write_check_file


@pytest.mark.parametrize(
    ("text", "storage"),
    [
        ("import psycopg", POSTGRES),
        ("import os, psycopg as pg", POSTGRES),
        ("from psycopg.rows import dict_row", POSTGRES),
        ("import asyncpg", POSTGRES),
        ("import psycopg2", POSTGRES),
        ("def open(url):\n    import psycopg_pool", POSTGRES),
        ("STORAGE: str = 'postgresql'\nimport redis", POSTGRES),
        ("import os, redis", REDIS),
        ("try:\n    import valkey\nexcept ImportError:\n    raise", REDIS),
        ("from taskiq_redis import ListQueueBroker", REDIS),
        ("from huey import (\n    RedisHuey,\n)", REDIS),
        ("from rq import Queue", REDIS),
        ("import my_psycopg, sqlite3", FILES),
        ("import sqlite3  # no Redis is needed", FILES),
        ("from stock import redistribute", FILES),
        ("'''\nimport redis\n'''", FILES),
        ("if TYPE_CHECKING:\n    import redis", FILES),
        ("import sqlite3\ntry:\n    import redis\nexcept ImportError:\n    pass", FILES),
        ("import redis\nSTORAGE = 'files'", FILES),
        ("psycopg = None", FILES),
    ],
)
def test_the_imports_choose_the_storage_unless_an_option_does(text, storage, tmp_path):
    assert Source(write_check_file(tmp_path, text)).storages == [storage]


@pytest.mark.parametrize(
    ("text", "storages"),
    [
        ("import psycopg, redis\ndef worker(): pass", [POSTGRES, REDIS]),
        ("STORAGE = 'redis', 'postgresql'\nWORKER = 'app'", [POSTGRES, REDIS]),
        ("import psycopg, redis\nSTORAGE = 'redis'\ndef worker(): pass", [REDIS]),
        ("import psycopg, redis\ndef open(url): pass", [REDIS]),
        ("STORAGE = ['shelf', 'cellar']\ndef worker(): pass", [FILES]),
    ],
)
def test_a_whole_worker_may_have_both_servers(text, storages, tmp_path):
    assert Source(write_check_file(tmp_path, text)).storages == storages


def test_a_file_of_calls_may_not(tmp_path):
    source = Source(write_check_file(tmp_path, "STORAGE = 'redis', 'postgresql'\ndef open(url): pass"))
    with pytest.raises(ConfigError, match="only a whole worker can use two servers"):
        _ = source.storages
