"""The interpreter in which a reproducer is run: ``python -m fencepost.gate.runner.recorder PROGRAM``.

It installs the guard, runs the program unchanged, and writes its outcomes to an ``outcome_log``.
"""

import builtins
import json
import os
import runpy
import signal
import sys
from typing import NoReturn

from fencepost.base.patching.attributes import hold_until_exit, patch_permanently
from fencepost.gate.runner.outcome_log import VARIABLE, Recorder, RecorderSettings, Repr, finish, on_uncaught_error
from fencepost.program import versions
from fencepost.storage import guard
from fencepost.storage.guard.addresses import ServerKind, ServerURL
from fencepost.storage.redis.confinement import Confinement
from fencepost.storage.redis.interceptor import RedisInterceptor, WatchedServer


def install() -> Recorder:
    """Guard this interpreter, and record its outcomes until it exits."""
    recording = RecorderSettings(**json.loads(os.environ[VARIABLE]))
    recorder = Recorder(recording)
    guard.install_permanently([(recording.storage_url, recording.owns_server)] if recording.storage_url else [])
    if recording.storage_url and not recording.owns_server:
        _confine_to_borrowed_database(ServerURL.parse(recording.storage_url))
    signal.signal(signal.SIGINT, signal.default_int_handler)  # the runner ignores it, and a new process inherits that
    patch_permanently(builtins, "print", recorder.print)
    on_uncaught_error(recorder.record_uncaught)
    # A reproducer for two versions of a library starts further interpreters, which need all this as well.
    startup = "import fencepost.gate.runner.recorder as _recorder; _recorder.install(); repr = _recorder.Repr"
    patch_permanently(versions, "INTERPRETER_LOOP", f"{startup}\n{versions.INTERPRETER_LOOP}")
    return recorder


def _confine_to_borrowed_database(url: ServerURL) -> None:
    """The guard knows the database of a PostgreSQL connection. On Redis, each command can select another."""
    if url.kind is ServerKind.REDIS:
        interceptor = RedisInterceptor()
        interceptor.server = WatchedServer(url.endpoint, Confinement(url).confine)
        hold_until_exit(interceptor.installed())  # threads of the code under test may outlive the program


def main(program: str) -> NoReturn:
    recorder = install()
    sys.argv = [program]
    try:
        runpy.run_path(program, {"repr": Repr}, run_name="__main__")
    except SystemExit:
        os._exit(0)
    except BaseException as error:  # noqa: BLE001 - it is an outcome
        recorder.record_uncaught(error)
    finish(recorder)


if __name__ == "__main__":
    main(sys.argv[1])
