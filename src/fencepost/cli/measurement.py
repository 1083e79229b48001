"""Times the calls of one file for ``fencepost bench``. This runs in a process that loads no other file."""

import atexit
import contextlib
import random
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from itertools import islice
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Topic, post
from fencepost.gate.engine.calling import model_result, real_arguments
from fencepost.gate.runner.loading import loaded_target
from fencepost.gate.target.environment import STORAGE_DIRECTORY
from fencepost.gate.target.operations import operation_error
from fencepost.gate.target.options import PowerCut
from fencepost.gate.target.target import Target
from fencepost.gate.violations.timeline import format_result
from fencepost.model.base import WAIT, Call, Model, Raised, Ticket
from fencepost.model.explore import random_writes
from fencepost.model.history import Operation
from fencepost.model.lease_queue import LeaseQueue
from fencepost.model.linearizability import final_states
from fencepost.storage import guard
from fencepost.storage.base import ServerStorage
from fencepost.storage.scratch import scratch_directory
from fencepost.storage.sqlite.pragmas import pinned_pragmas

TURN_S = 0.5
CALLS_PER_SEQUENCE = 30  # the first calls on a handle prepare statements, and must not dominate the median
QUEUE_JOBS = 8  # with fewer, a queue runs out of things to do long before the end of a sequence


@dataclass
class Measurement:
    """The timings of one file."""

    microseconds: dict[str, list[float]] = field(default_factory=dict)
    """The duration of each call, by operation."""
    requested_pragmas: Mapping[str, str] = field(default_factory=dict)
    """The values that the library itself tried to set for the pinned pragmas."""

    def extend(self, other: Measurement) -> None:
        for operation, durations in other.microseconds.items():
            self.microseconds.setdefault(operation, []).extend(durations)
        self.requested_pragmas = other.requested_pragmas


def measure_turn(file: Path, directory: str, pragmas: Mapping[str, str], *, seed: int) -> Measurement:
    """Time random call sequences for one turn, each on an empty storage, with ``pragmas`` pinned.

    Files are kept below ``directory``.
    """
    rng = random.Random(seed)
    measurement = Measurement()
    try:
        guard.install_permanently()
        target = _load(file)
        target.import_code()
        model = _model_for_benchmark(target.model)
        if target.options.power_cut is PowerCut.DURABLE:
            # The file claims that its own settings are durable, so only record the pragmas, without pinning them.
            pragmas = dict.fromkeys(pragmas, "")
        with pinned_pragmas(target.instruments.sqlite, pragmas) as requested:
            deadline = time.monotonic() + TURN_S  # only now, because loading the file can take longer than a turn
            while time.monotonic() < deadline:
                # Choose the calls first. The first choice forks the baseline processes of a file without a model, and
                # they must not inherit this process's server.
                calls = list(_random_calls(model, rng))
                with _empty_storage(target, directory) as address:
                    _time_sequence(target, model, address, calls, measurement)
        measurement.requested_pragmas = requested
    except ConfigError:
        raise
    except Exception as error:  # noqa: BLE001 - the parent could not unpickle an exception of the library's own class
        raise ConfigError(f"cannot benchmark {file}: {type(error).__name__}: {error}") from None
    return measurement


@cache
def _load(file: Path) -> Target:
    """Load the file once, for all turns of this process."""
    target = _until_exit().enter_context(loaded_target(file))
    target.require_exact_model()
    if isinstance(target.storage, ServerStorage) and target.storage.is_ours:
        post(
            Topic.ADVICE,
            f"{file} runs on a temporary {target.storage.kind} server that never syncs to disk;"
            " for realistic timings, set 'database' in [tool.fencepost]",
        )
    return target


@cache
def _until_exit() -> contextlib.ExitStack:
    """Return the stack that is closed when this process exits."""
    stack = contextlib.ExitStack()
    atexit.register(stack.close)
    return stack


@cache
def _server_directory() -> Path:
    """Return the directory that identifies this process's database on a server."""
    directory = _until_exit().enter_context(scratch_directory()) / STORAGE_DIRECTORY
    directory.mkdir()
    return directory


@contextlib.contextmanager
def _empty_storage(target: Target, parent: str) -> Iterator[str]:
    """Yield the address of a storage in its initial state."""
    if target.storage.kind:
        target.storage.restore(_server_directory(), None)
        yield target.storage.address(_server_directory())
    else:
        with tempfile.TemporaryDirectory(prefix="fencepost-", dir=parent) as directory:
            if target.setup:
                target.storage.restore(Path(directory), target.setup.content)
            yield target.storage.address(Path(directory))


def _time_sequence(target: Target, model: Model, address: str, calls: Sequence[Call], measurement: Measurement) -> None:
    """Time one sequence of calls. Their results are checked, since a target that does nothing would be the fastest."""
    for name in ("open", *(call.function for call in calls)):
        if target.is_coroutine(name):
            raise operation_error(target.function(name), "is async, which `fencepost bench` does not support")
    states = {model.empty}
    tickets: dict[Ticket, object] = {}
    handle = target.function("open")(address)
    for call in calls:
        result, microseconds = _timed_call(target, handle, call, tickets)
        measurement.microseconds.setdefault(call.function, []).append(microseconds)
        states = final_states(model, [Operation(call, result)], states)
        if not states:
            raise ConfigError(
                f"cannot benchmark {target.name}: the result of {call} is wrong ({format_result(result)});"
                " run `fencepost gate` on the file for details"
            )
    target.close(handle)


def _model_for_benchmark(model: Model) -> Model:
    large = model.large
    if isinstance(large, LeaseQueue):
        return replace(large, jobs=QUEUE_JOBS, claims=CALLS_PER_SEQUENCE)
    return large


def _random_calls(model: Model, rng: random.Random) -> Iterator[Call]:
    """Yield calls that change the state. The clock is real and cannot jump, so stop at the first ``WAIT``."""
    for call in islice(random_writes(model, rng.choice), CALLS_PER_SEQUENCE):
        if call.function == WAIT:
            return
        yield call


def _timed_call(target: Target, handle: object, call: Call, tickets: dict[Ticket, object]) -> tuple[object, float]:
    """Run a call, and return its result and its duration in microseconds."""
    arguments = real_arguments(call, tickets)
    function = target.function(call.function)
    started = time.perf_counter()
    try:
        result = function(handle, *arguments)
    except Exception as error:  # noqa: BLE001 - the model decides whether an exception is the correct result
        result = Raised(type(error).__name__)
    microseconds = (time.perf_counter() - started) * 1e6
    if not isinstance(result, Raised):
        result = model_result(target, call, result, tickets)
    return result, microseconds
