"""A checkpoint that is being examined. It prepares itself once, and then forks a process for each replay."""

import contextlib
import functools
import gc
import io
import logging
import os
import pickle
import signal
import sys
import threading
import warnings
from collections.abc import Callable, Sequence
from dataclasses import replace
from posix import _exit, fork, getpid, waitpid  # tests may replace those of `os`
from typing import NoReturn

from fencepost.base.host import fork_safe_environment
from fencepost.base.private import UnsupportedRelease, blaming_release
from fencepost.races.values import error_text
from fencepost.sandbox.descriptors import Inherited, detach_descriptors, file_positions
from fencepost.sandbox.tripwires import set_tripwires
from fencepost.web.adapters.orms.base import BeforeStatement, Redirection
from fencepost.web.adapters.orms.django import DjangoRedirection
from fencepost.web.adapters.orms.sqlalchemy import SqlAlchemyRedirection
from fencepost.web.adapters.orms.translating import translating
from fencepost.web.adapters.orms.variables import watch_variables
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.channel import Channel
from fencepost.web.data.edits import Remedy
from fencepost.web.data.obstacles import InternalFailure, NotExamined, UnsupportedStack
from fencepost.web.data.recordings import OrmName
from fencepost.web.data.schemas import OrmSchema
from fencepost.web.data.translation import Translation, Translator
from fencepost.web.data.units import Ending, Outcome, Production, Unit
from fencepost.web.replay import warmup
from fencepost.web.replay.caches import share_caches
from fencepost.web.replay.clock import real_date_classes, report_sleeps, start_clock
from fencepost.web.replay.edits import apply_edits
from fencepost.web.replay.effects import report_effects
from fencepost.web.replay.files.overlay import Overlay
from fencepost.web.replay.files.patches import FilePatches
from fencepost.web.replay.hashes import remember_hashes
from fencepost.web.replay.invariants import Invariants, check
from fencepost.web.replay.limits import tether
from fencepost.web.replay.link import RelayedBroker
from fencepost.web.replay.locks import answer_probes
from fencepost.web.replay.messages import (
    CreateTables,
    Executing,
    ForkWithEdits,
    Prepare,
    ReplaySetup,
    Responded,
    StartReplay,
    Translating,
)
from fencepost.web.replay.redis_clients import relay_redis
from fencepost.web.replay.sandbox import ReplaySandbox, exempt_from_patches
from fencepost.web.replay.threads.lost import LostThreads, keep_pools_in_memory
from fencepost.web.replay.threads.turns import TurnTakingLink

MIGRATION_GC_THRESHOLD = 50_000
"""The threshold of the garbage collector during migrations.

With the default, collections would keep going over the heap of the test process, and copy its pages.
"""


_REDIRECTIONS: dict[OrmName, type[Redirection]] = {
    OrmName.DJANGO: DjangoRedirection,
    OrmName.SQLALCHEMY: SqlAlchemyRedirection,
}


class ForkServer:
    """The main loop of a checkpoint, and of the forks that it makes."""

    _orm: Redirection
    _orm_name: OrmName
    _production: Production
    _overlay: Overlay
    _file_patches: FilePatches

    def __init__(
        self,
        request: Unit,
        request_time: float,
        channel: Channel,
        inherited: Sequence[Inherited],
        invariants: Invariants,
    ) -> None:
        self._request = request
        self._request_time = request_time
        self._channel = channel
        self._inherited = inherited
        self._invariants = invariants
        self._sandbox: ReplaySandbox | None = None
        self._link = TurnTakingLink()

    def serve(self, threads: LostThreads) -> NoReturn:
        """Answer the messages of the examiner. Raise ``EOFError`` when the examiner is done."""
        _isolate()
        while True:
            message, attachments = self._channel.receive_with_attachments()
            match message:
                case Prepare():
                    self._channel.send(_attempt("cannot be redirected to PostgreSQL", self._prepare, message.setup))
                case ForkWithEdits():
                    self._fork_with_edits(attachments[0], message.edits)
                case CreateTables():
                    self._in_fork(attachments, functools.partial(self._create_tables, message))
                case StartReplay():
                    warmup.load(message.warm_up)
                    threads.note_running()
                    threads.find_pools()
                    self._in_fork(attachments, functools.partial(self._replay, message, threads))

    def _in_fork(self, attachments: Sequence[Channel], function: Callable[[], object]) -> None:
        """Run a function in a new process, and send its result through the channel."""
        channel, lifeline = attachments
        if self._fork() != 0:
            channel.close()
            lifeline.close()
            return
        try:
            tether(lifeline, getpid())
            own = {channel.fileno(), lifeline.fileno()}
            detach_descriptors(own, file_positions())
            self._link.connect(channel, set_tripwires(each for each in self._inherited if each.number not in own))
            with blaming_release():
                self._link.end(function())
        except UnsupportedRelease as error:
            self._link.reject_release(error)
        except Exception as error:  # noqa: BLE001 - the function catches those of the project
            channel.send(InternalFailure.of(error))
        finally:
            _exit(1)

    def _fork_with_edits(self, channel: Channel, edits: Remedy) -> None:
        """Return in both processes. The new one serves the channel from then on."""
        if self._fork() != 0:
            channel.close()
            return
        self._channel.close()
        self._channel = channel
        channel.send(_attempt("cannot be edited", apply_edits, edits))

    def _fork(self) -> int:
        _reap_children()
        self._allow_forks(allowed=True)
        pid = fork()
        self._allow_forks(allowed=False)
        return pid

    def _allow_forks(self, *, allowed: bool) -> None:
        if self._sandbox is not None:
            self._sandbox.allows_forks = allowed

    def _redirect(self, setup: ReplaySetup, before_statement: BeforeStatement) -> None:
        for name in [name for name in os.environ if name.startswith("PG")]:  # libpq would obey these
            del os.environ[name]
        os.environ.update(fork_safe_environment())
        exempt_from_patches(setup.address.socket_path)
        self._orm_name = setup.orm
        redirection = _REDIRECTIONS[setup.orm]
        with real_date_classes():
            redirection.load_drivers()
            self._sandbox = ReplaySandbox(setup.address, setup.scratch, self._link)
            self._orm = redirection(setup.address, setup.settings, before_statement)
        broker = RelayedBroker(self._link)
        self._production = Production(setup.settings, self._orm.commit_injected, broker, self._orm.new_session)

    def _create_tables(self, message: CreateTables) -> object:
        def create(setup: ReplaySetup) -> OrmSchema:
            self._redirect(setup, lambda _stack: self._link.ask(Executing(())))  # a sign of life
            return self._orm.create_tables(message.snapshot, message.migration_failure)

        gc.set_threshold(MIGRATION_GC_THRESHOLD)
        gc.enable()  # migrations leave a lot of garbage
        return _attempt("has tables that cannot be created in PostgreSQL", create, message.setup)

    def _prepare(self, setup: ReplaySetup) -> str:
        link = self._link
        self._redirect(setup, lambda stack: link.ask(Executing(stack)))
        apply_edits(setup.edits)
        report_effects(link, setup.effects)
        share_caches(link, self._request_time, has_redis=setup.has_redis)
        answer_probes(link)
        relay_redis(link, self._request_time)
        self._overlay = Overlay(setup.scratch)
        self._file_patches = FilePatches(self._overlay, link)
        report_sleeps(link, self._file_patches.note_sleep)
        keep_pools_in_memory()
        remember_hashes()
        warmup.load_django_routes()
        return self._overlay.originals_directory

    def _replay(self, message: StartReplay, threads: LostThreads) -> Responded | NotExamined:
        tracker = warmup.LoadTracker()
        start_clock(self._request_time, message.elapsed_s)
        self._overlay.begin()
        self._production = replace(self._production, needs_transaction=message.needs_transaction)
        if message.checks_invariants:
            with threads.replaced(self._link), self._request.application_context():
                violations = check(self._invariants, self._orm)
            return Responded(Outcome(Ending.ACCEPTED, "checked"), tracker.loaded(), violations=violations)
        variables = watch_variables(message.watched) if message.watched else {}
        try:
            if message.amendment is not None:
                self._amend(message.amendment)
            if message.task is None:
                with self._as_user(message.translation):
                    outcome = self._run(self._request, threads)
            else:
                with self._request.application_context():
                    outcome = self._run(_load_task(message.task), threads)
        except NotExamined as obstacle:
            return obstacle
        return Responded(
            outcome, tracker.loaded(), self._file_patches.failure_behind(outcome.error), variables=variables
        )

    def _amend(self, amendment: Amendment) -> None:
        try:
            self._request.amend(amendment)
        except Exception as error:  # noqa: BLE001 - a test may have sent anything, such as a stream
            raise NotExamined(f"has a payload that cannot be changed ({error_text(error)})") from None

    def _as_user(self, translation: Translation) -> contextlib.AbstractContextManager[None]:
        if not translation:
            return contextlib.nullcontext()
        return translating(self._orm_name, Translator(translation, lambda sql: self._link.ask(Translating(sql))))

    def _run(self, unit: Unit, threads: LostThreads) -> Outcome:
        with threads.replaced(self._link), self._link.taking_turns():
            try:
                outcome = unit.replay(self._production)
            except NotExamined:
                raise
            except BaseException as error:  # noqa: BLE001 - a mock may call `pytest.fail`
                outcome = unit.failure(error)
        self._orm.require_copy()
        return outcome


def _load_task(message: bytes) -> Unit:
    try:
        unit: Unit = pickle.loads(message)()  # noqa: S301 - another fork of the same test has pickled it
    except Exception as error:  # noqa: BLE001 - it imports the code of the project
        raise NotExamined(f"cannot be loaded ({error_text(error)})") from None
    return unit


def _isolate() -> None:
    """Undo what the test process has set up for itself."""
    sys.settrace(None)  # a coverage tool
    threading.settrace(None)
    sys.stdout = sys.stderr = io.TextIOWrapper(io.FileIO(1, "w", closefd=False), errors="replace")  # it leads nowhere
    logging.disable(logging.CRITICAL)  # a handler may write a file, or send a mail
    warnings.simplefilter("ignore")  # in production, a warning is not an error
    signal.set_wakeup_fd(-1)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)


def _reap_children() -> None:
    with contextlib.suppress(ChildProcessError):
        while waitpid(-1, os.WNOHANG)[0]:
            pass


def _attempt[T](complaint: str, function: Callable[[T], object], argument: T) -> object:
    """Return the result of a function, or else the reason why the request is not examined."""
    try:
        with blaming_release():
            return function(argument)
    except NotExamined as obstacle:
        return obstacle
    except UnsupportedRelease as error:
        return UnsupportedStack.of(error)
    except Exception as error:  # noqa: BLE001 - it runs the code of the project
        return NotExamined(f"{complaint} ({error_text(error)})")
