"""``fencepost judge HISTORY``: checks whether a history that was recorded elsewhere is linearizable."""

import codecs
import sys
import time
from collections.abc import Hashable, Mapping, Sequence
from functools import partial
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.verdicts import Verdict
from fencepost.cli.options import JudgeOptions
from fencepost.cli.sandboxed import call_in_sandbox
from fencepost.gate.histories.calls import calls_by_part
from fencepost.gate.histories.events import read_events
from fencepost.gate.report import judge
from fencepost.gate.target.source import import_error, module_at
from fencepost.model.base import Model
from fencepost.model.history import Operation
from fencepost.model.linearizability import Undecided, shortest_failing_prefix
from fencepost.model.registers import BUILT_IN_MODELS

MIB = 2**20
MAX_FILE_BYTES = 256 * MIB  # the whole file is parsed in memory
MAX_CONFIGURATIONS = 5_000_000  # about 2 GB of memory
PROGRESS_INTERVAL_S = 10


def run(options: JudgeOptions) -> int:
    if options.model in BUILT_IN_MODELS:
        return _judge(options)
    return call_in_sandbox(partial(_judge, options), options.policy)


def _judge(options: JudgeOptions) -> int:
    model = _load_model(options.model)
    try:
        events = read_events(_read_text(options.history))
        parts = calls_by_part(model, events.of_clients)
    except ValueError as error:
        raise ConfigError(f"{options.history}: {error}") from None
    if not parts:
        raise ConfigError(f"{options.history}: no calls found; expected events in JSON or EDN, or a Jepsen log")
    for line in judge.ignored_input_lines(events):
        print(line)

    verdict = _check_parts(model, parts, SearchBudget(options.timeout_s))
    calls = sum(len(history) for history in parts.values())
    print(judge.verdict_line(verdict, calls=calls, parts=len(parts)))
    return verdict.exit_status


class SearchBudget:
    """A callback for the search, which passes the number of configurations that it has visited.

    The callback prints progress, and raises ``Undecided`` once the search takes too much time or memory.
    """

    def __init__(self, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self._started = time.monotonic()
        self._next_progress_s = PROGRESS_INTERVAL_S

    def __call__(self, configurations: int) -> None:
        elapsed_s = time.monotonic() - self._started
        if elapsed_s > self._timeout_s:
            raise Undecided(f"the search timed out after {self._timeout_s:g} s; raise the limit with --timeout")
        if configurations > MAX_CONFIGURATIONS:
            raise Undecided(f"the search stopped at its limit of {MAX_CONFIGURATIONS:,} configurations")
        if elapsed_s > self._next_progress_s:
            self._next_progress_s += PROGRESS_INTERVAL_S
            print(judge.progress(elapsed_s, self._timeout_s), file=sys.stderr, flush=True)


def _load_model(name: str) -> Model:
    """Return the built-in model with this name, or else the ``MODEL`` of the file with this path."""
    if name in BUILT_IN_MODELS:
        return BUILT_IN_MODELS[name]
    path = Path(name)
    if path.suffix != ".py" or not path.is_file():
        built_in = ", ".join(BUILT_IN_MODELS)
        raise ConfigError(f"unknown model {name!r} for --model; expected {built_in}, or the path of a .py file")
    try:
        model = getattr(module_at(path, path.stem), "MODEL", None)
    except Exception as error:
        raise import_error(name, error) from error
    if not isinstance(model, Model):
        raise ConfigError(f"{name}: MODEL must be set to an instance of fencepost.Model")
    return model


def _read_text(path: Path) -> str:
    with path.open("rb") as file:
        data = file.read(MAX_FILE_BYTES + 1)  # the file may be a pipe, whose size is not known in advance
    if len(data) > MAX_FILE_BYTES:
        raise ValueError(f"the file exceeds the limit of {MAX_FILE_BYTES // MIB} MiB")
    is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))  # as PowerShell writes with ">"
    text = data.decode("utf-16" if is_utf16 else "utf-8-sig")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _check_parts(model: Model, parts: Mapping[Hashable, Sequence[Operation]], budget: SearchBudget) -> Verdict:
    """Check the independent parts of a history, print the evidence, and return the verdict."""
    undecided = None
    shortest_first = sorted(parts, key=lambda part: len(parts[part]))  # a long part may use up all the time
    for part in shortest_first:
        try:
            counterexample = shortest_failing_prefix(model, parts[part], budget)
        except Undecided as error:
            undecided = error
            continue
        except ConfigError:
            raise
        except Exception as error:  # noqa: BLE001 - a user's model can raise anything
            raise ConfigError(
                f"the model raised {type(error).__name__}: {error};"
                " check that its operations accept the keys and values of this history"
            ) from None
        if counterexample:
            print(*judge.counterexample_lines(part, counterexample), sep="\n")
            return Verdict.INVALID
    if undecided:
        print(undecided)
        return Verdict.UNKNOWN
    return Verdict.VALID
