"""``fencepost judge HISTORY``: whether a history that was recorded elsewhere is linearizable."""

import argparse
import sys
import time
from collections.abc import Hashable, Mapping, Sequence
from math import inf
from pathlib import Path

from fencepost.cli.in_process import guarded
from fencepost.errors import ConfigError
from fencepost.histories.calls import calls_by_part
from fencepost.histories.events import Events, read_events
from fencepost.model.base import Model
from fencepost.model.history import REGISTERS, Made, Undecided, shortest
from fencepost.report.verdict import STATUS
from fencepost.target.source import module_at
from fencepost.text import counted, one_line

MAX_BYTES = 256 * 2**20
MAX_CONFIGURATIONS = 5_000_000  # about 2 GB of memory
PROGRESS_EVERY_S = 10
SHOWN_CALLS = 12
SHOWN_LINE_NUMBERS = 5


def run(options: argparse.Namespace, _more: list[str]) -> int:
    with guarded(options.policy):
        model = _model(options.model)
    try:
        events = read_events(_text(options.history))
        parts = calls_by_part(model, events.of_clients)
    except ValueError as error:
        raise ConfigError(f"{options.history}: {error}") from None
    if not parts:
        raise ConfigError(f"{options.history}: it holds no calls")
    _print_what_was_left_out(events)

    verdict = _check(model, parts, Budget(options.timeout))
    calls = counted(sum(map(len, parts.values())), "call")
    print(f"{calls} in {len(parts):,} parts: {verdict}" if len(parts) > 1 else f"{calls}: {verdict}")
    return STATUS[verdict]


class Budget:
    """Ends a search that takes too much time or memory, and reports progress until then."""

    def __init__(self, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self._started = time.monotonic()
        self._next_report_s = PROGRESS_EVERY_S

    def __call__(self, configurations: int) -> None:
        elapsed_s = time.monotonic() - self._started
        if elapsed_s > self._timeout_s:
            raise Undecided(f"the search timed out after {self._timeout_s:g} s; --timeout allows more")
        if configurations > MAX_CONFIGURATIONS:
            raise Undecided(f"the search reached its limit of {MAX_CONFIGURATIONS:,} configurations")
        if elapsed_s > self._next_report_s:
            self._next_report_s += PROGRESS_EVERY_S
            print(f"searching: {elapsed_s:.0f} of at most {self._timeout_s:g} s", file=sys.stderr, flush=True)


def _check(model: Model, parts: Mapping[Hashable, Sequence[Made]], budget: Budget) -> str:
    """Print the evidence, and return the verdict."""
    undecided = None
    for part in sorted(parts, key=lambda part: len(parts[part])):  # a long part must not use up the time of all others
        try:
            counterexample = shortest(model, parts[part], budget)
        except Undecided as error:
            undecided = error
            continue
        except Exception as error:  # noqa: BLE001 - a user's model can raise anything
            raise ConfigError(
                f"the model cannot make a call of this history: {type(error).__name__}: {error}"
            ) from None
        if counterexample:
            _print_counterexample(part, counterexample)
            return "invalid"
    if undecided:
        print(undecided)
        return "unknown"
    return "valid"


def _print_counterexample(part: Hashable, calls: Sequence[Made]) -> None:
    about = "" if part is None else f" of {part!r}"
    print(one_line(f"no order explains the first {len(calls)} calls{about}:"))
    for call, reply, began, ended in calls[-SHOWN_CALLS:]:
        print(one_line(f"  {began}-{'' if ended == inf else ended}  {call}  # {reply!r}"))


def _print_what_was_left_out(events: Events) -> None:
    if events.of_nemesis:
        print(f"ignored {counted(events.of_nemesis, 'event')} of the nemesis")
    if skipped := events.skipped_lines:
        numbers = [str(line) for line in skipped[:SHOWN_LINE_NUMBERS]]
        if len(skipped) > SHOWN_LINE_NUMBERS:
            numbers.append("...")
        print(f"skipped {counted(len(skipped), 'line')} without an event: {', '.join(numbers)}")


def _text(path: Path) -> str:
    with path.open("rb") as file:
        data = file.read(MAX_BYTES + 1)  # not by its size: it may be a pipe
    if len(data) > MAX_BYTES:
        raise ValueError(f"the file is larger than the limit of {MAX_BYTES // 2**20} MiB")
    encoding = "utf-16" if data.startswith((b"\xff\xfe", b"\xfe\xff")) else "utf-8-sig"
    return data.decode(encoding).replace("\r\n", "\n").replace("\r", "\n")


def _model(name: str) -> Model:
    if name in REGISTERS:
        return REGISTERS[name]
    try:
        model = getattr(module_at(Path(name), Path(name).stem), "MODEL", None)
    except Exception as error:
        raise ConfigError(f"{name} cannot be imported: {type(error).__name__}: {error}") from error
    if not isinstance(model, Model):
        raise ConfigError(f"{name} defines no MODEL")
    return model
