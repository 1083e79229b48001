"""A session holds what the trials of one check share: the storage, its snapshots, the clients and a frozen clock."""

import contextlib
from collections import Counter
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, Self

from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.engine.call_log import CallLog
from fencepost.gate.engine.clients import Clients, OpenErrors
from fencepost.gate.engine.effect_oracle import EffectOracle
from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.handles import Handles, LocalHandles
from fencepost.gate.engine.invoker import Invoker
from fencepost.gate.engine.loops import EventLoops
from fencepost.gate.engine.monitoring import monitor_of
from fencepost.gate.engine.observer import Observer
from fencepost.gate.engine.restarts import Restarts
from fencepost.gate.engine.reuse import ALONE, HUNG_ON_REUSED, RECOVERS, HandleReuse
from fencepost.gate.engine.seating import Seating
from fencepost.gate.engine.snapshots import NEVER_OPENED, Prefix, Snapshots
from fencepost.gate.engine.tasks import TaskRunner
from fencepost.gate.engine.threads import ClientThreads
from fencepost.gate.target.environment import STORAGE_DIRECTORY
from fencepost.gate.target.target import Target
from fencepost.gate.violations.violation import Layout, Violation
from fencepost.model.base import Call, Model
from fencepost.model.explore import Scenario
from fencepost.model.history import Operation, in_sequence
from fencepost.model.linearizability import final_states
from fencepost.model.monitor import Monitor
from fencepost.schedules.actor import Backend


@dataclass(frozen=True)
class StartingPoint:
    """What the model says about the operations that lead to a scenario."""

    model: Model
    history: list[Operation]
    states: set[Any]
    """The states in which these operations can leave the model. Empty if one of their results is wrong."""
    monitor: Monitor | None


class Session:
    """Wires up the parts of the engine for one storage. Use it as a context manager; it can be entered again.

    By default, the code under test is opened in this process. Pass ``handles`` to open it elsewhere, and ``layout`` to
    describe that to the reproducer.
    """

    def __init__(
        self,
        target: Target,
        scratch: Path,
        activity: ActivityMonitor,
        *,
        may_reuse_handles: bool = True,
        handles: Handles | None = None,
        layout: Layout | None = None,
    ) -> None:
        self.target = target
        self.storage = target.storage
        self.clock = target.instruments.clock
        self.directory = scratch / STORAGE_DIRECTORY
        self.activity = activity
        self.layout = layout
        self.call_log = CallLog()
        self.restarts = Restarts(target, self.directory)
        self.trials = 0
        """How often this process has gone to the start of a scenario."""
        self.tested: Counter[str] = Counter()
        """By the name of a guarantee: how many trials could have broken it, and have passed."""
        self.warning: Violation | None = None
        """The first violation that was probably harmless, so that its trial went on."""
        self.breach: Violation | None = None
        """The first breach of a stated guarantee after which its trial went on. It is reported if nothing else is."""

        loops = EventLoops(self.clock, activity, has_connections=lambda: self.storage.has_connections(self.directory))
        needs_threads = False
        if handles is None:
            handles = LocalHandles(target, self.address, loops, activity, self.restarts.note_opened)
            # A thread keeps the clients apart if a library has per-thread state. One shared handle, or handles without
            # any state, need none.
            needs_threads = not (target.options.single_client or target.traits.has_stateless_handles)
        self.clients = Clients(
            target, self.address, handles, ClientThreads(enabled=needs_threads), loops, self.restarts
        )
        self.tasks = TaskRunner(target, self.clients, self.call_log, activity)
        self.invoker = Invoker(target, self.address, self.clients, self.tasks, self.call_log)
        obstacles = {
            ALONE: target.options.single_client,
            RECOVERS: bool(target.recovered_parts),
            HUNG_ON_REUSED: not may_reuse_handles,
        }
        obstacle = next((text for text, applies in obstacles.items() if applies), target.traits.reuse_obstacle)
        self.reuse = HandleReuse(self.clients, self.storage, obstacle=obstacle)
        self.snapshots = Snapshots(target, self.directory, self.clients, self.invoker, self.reuse, self.call_log)
        self.observer = Observer(target, self.address, self.clients, self.invoker, self.reuse, activity, self.call_log)
        self.effect_oracle: EffectOracle | None = None
        if effects := target.effects:
            self.effect_oracle = EffectOracle(
                target, effects, self.clients, self.invoker, self.snapshots, self.call_log
            )

        self._exit_stack = contextlib.ExitStack()
        self._backends: Sequence[Backend] | None = None
        self._starting_points: dict[Prefix, StartingPoint] = {}
        self._is_reachable: dict[Hashable, bool] = {}

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as stack:
            # Fail at once on a lock. One process plays all clients, so the holder is paused and cannot release it.
            instruments = self.target.instruments
            stack.enter_context(instruments.watching(lock_timeout_ms=0, sql_follows_clock=self.target.depends_on_time))
            stack.enter_context(self.clock.frozen())
            self._create_storage()
            stack.callback(self.clients.close)
            self._exit_stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._backends = None
        self._exit_stack.close()

    def _create_storage(self) -> None:
        """Let ``open`` create its files or tables, and take the snapshot that all scenarios start from."""
        self.snapshots.restore(NEVER_OPENED)
        self.clients.open()
        self.snapshots.initial = self.snapshots.take()
        self.clients.report_open_errors_as(OpenErrors.VIOLATIONS)  # ``open`` works, so from now on a fault is the cause

    def address(self) -> str:
        """Return the path or URL that the target opens."""
        return self.storage.address(self.directory)

    def backends(self) -> Sequence[Backend]:
        """Return the storage's backends for the scheduler. The first call installs them, until the session is left."""
        if self._backends is None:
            self.clients.close()  # the backends must see the handles being opened
            self._backends = self._exit_stack.enter_context(self.storage.backends(self.directory))
            self._exit_stack.callback(self.clients.close)
        return self._backends

    def fork(self, function: Callable[[Connection], object]) -> Fork:
        """Run a function in a fork that makes calls in this session, and may be killed in the middle of one."""
        return Fork(function, on_kill=self.activity.clear)

    def go_to(self, scenario: Scenario | None, rivals: Sequence[Call] = ()) -> StartingPoint:
        """Bring the storage to the start of a scenario, or to its initial state. For ``rivals``, see ``Seating``."""
        self.trials += 1
        snapshot = self.snapshots.go_to(scenario)
        if scenario and self.target.conventions.client_for(scenario.call) is not None:
            seating = Seating(self.target, [scenario.call, *rivals])
            self.call_log.completed = list(map(seating.seated, snapshot.operations))
        prefix = scenario.prefix if scenario else ()
        model = self.target.model
        start = self._starting_points.get(prefix)
        if start is None or start.model is not model:  # a check may replace the model, to excuse what it has found
            history = in_sequence(snapshot.operations)
            monitor = monitor_of(self.target)
            monitor = monitor and monitor.after_sequence(history).without_evidence()
            start = self._starting_points[prefix] = StartingPoint(model, history, final_states(model, history), monitor)
        return start

    def make_prefix(self, scenario: Scenario, rivals: Sequence[Call] = (), first_client: int = 0) -> list[Operation]:
        """Make the calls of a prefix on the initial state, and leave their handles open, which a snapshot cannot.

        The handles are numbered from ``first_client`` on, and the operations from 0 on.
        """
        seating = Seating(self.target, [scenario.call, *rivals])
        if self.target.recovered_parts:  # a later open would be a restart
            for number in range(1 + len(rivals)):
                self.clients.open(first_client + number)
        calls = filter(self.call_log.has_tickets_for, scenario.prefix)
        return [seating.seated(self.invoker.call(call, first_client + seating.client_for(call))) for call in calls]

    def verify_prefix(self, scenario: Scenario) -> bool:
        """Make the calls of a scenario's prefix, and return whether they lead to the state in which it starts.

        They can miss that state because of a bug, which ``replay`` reports, or because the model allows several
        outcomes. The answer is cached, and the storage is left in an unspecified state.
        """
        if self.target.direct_state:  # then the state is written to the storage, whatever the calls would do
            return True
        key = (scenario.prefix, scenario.before)
        if key not in self._is_reachable:
            self._is_reachable[key] = self._try_to_reach(scenario)
        return self._is_reachable[key]

    def _try_to_reach(self, scenario: Scenario) -> bool:
        states = self.go_to(scenario).states
        if not self.target.conventions.is_exact:  # any correct results will do
            return bool(states) and self.call_log.has_tickets_for(scenario.call)
        if scenario.before not in states:
            return False
        probes = self.observer.probes_for([scenario.before])
        return self.observer.observe_final(probes) in self.observer.allowed_in(scenario.before, probes)
