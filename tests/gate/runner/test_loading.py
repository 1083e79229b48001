"""A process that has loaded a file stays guarded until it exits."""

import pytest

from fencepost.storage.redis.own_server import OwnRedisServer
from fencepost.storage.resources import Resources
from tests.check_files import REDIS_LIST, write_check_file
from tests.cli.helpers import COMMAND, run

pytestmark = [pytest.mark.slow, pytest.mark.essential]

FLUSHES_AT_EXIT = """
import atexit, pathlib

THREADS = True  # or explore would spend half a minute on finding out

_client = redis.Redis.from_url(os.environ["REDIS_URL"])
_client.ping()
atexit.register(pathlib.Path("handler has run").resolve().touch)
atexit.register(_client.flushall)
"""


@pytest.mark.parametrize("command", [["gate", "-k", "answers"], ["explore"]], ids=["gate", "explore"])
@pytest.mark.parametrize("last_line", ["raise RuntimeError", "pass"], ids=["import fails", "import succeeds"])
def test_an_atexit_handler_cannot_flush_the_server_of_the_user(command, last_line, tmp_path):
    write_check_file(tmp_path, REDIS_LIST + FLUSHES_AT_EXIT + last_line)
    with Resources() as resources:
        server = OwnRedisServer(tmp_path / "server", resources)
        process = run(tmp_path, *COMMAND, *command, "mine.py", FENCEPOST_DATABASE=server.url.text)
        assert (tmp_path / "handler has run").exists(), process.stdout
        assert b"cmdstat_flushall" not in server.admin.execute("INFO", "commandstats")
