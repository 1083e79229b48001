"""Runs checks, each in a process of its own: whatever the code under test does there, it cannot harm the next check.

Nothing of the system is loaded here: ``Runner`` starts a process for that, ``__main__``, and speaks with it in
lines of JSON.
"""

import contextlib
import json
import os
import select
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any, Literal

from fencepost.errors import ConfigError
from fencepost.guard.policy import Policy
from fencepost.host import require_linux
from fencepost.model.explore import SCENES
from fencepost.notices import Inbox, Notice, Topic
from fencepost.text import one_line, printable_lines

POLL_S = 0.1
OUTPUT_BYTES = 10_000  # so much of a crashed runner's output is kept
CLEAN_UP_S = 30  # then a runner is killed
PATIENCE_S = 20.0  # no call takes so long: a lock is waited for a few seconds at most
LIMIT_S = 60.0  # at effort 1, a check is killed after so long
WHOLE = "1-of-1"
"""The part of ``replay`` that tells whether a system keeps a variant of its model."""
MAX_VARIANTS = 50

Variants = tuple[str, ...]
"""Names: the first is a variant of the model, the second is a variant of that variant, and so on."""


@dataclass(frozen=True)
class Check:
    """A part of a technique, on the runner's file or on ``solution``, judged by these ``variants`` of its model."""

    technique: str
    part: str
    seed: int = 0
    effort: float = 1
    solution: str = ""
    variants: Variants = ()
    patience_s: float = PATIENCE_S
    limit_s: float = LIMIT_S


@dataclass(frozen=True)
class Result:
    """``wrong``: the system broke its promise; ``known``: that is no news. ``advice``: its contract does not forbid it,
    but it is unwise. ``unknown``: the check did not come to an end, and that is not the system's fault. ``clauses``:
    the sentences of the contract that it breaks, and the ``reasons`` why they stand there. ``followed``: the variant
    of its model by which it was judged, if it follows another one. ``hints``: those of the ``variants`` that the
    system keeps. ``undisturbed``: nothing has to happen for it. The rest is as in ``Wrong``; ``files`` in hex.
    """

    verdict: Literal["right", "wrong", "known", "advice", "unknown"]
    headline: str = ""
    clauses: list[str] = field(default_factory=list)
    reasons: list[str] = field(default_factory=list)
    variants: list[str] = field(default_factory=list)
    hints: list[str] = field(default_factory=list)
    followed: str = ""
    program: list[str] = field(default_factory=list)
    script: list[str] = field(default_factory=list)
    harm: int = 0
    undisturbed: bool = False
    lanes: list[tuple[int, str]] = field(default_factory=list)
    rows: list[tuple[str, str]] = field(default_factory=list)
    files: dict[str, str] = field(default_factory=dict)
    did: dict[str, int] = field(default_factory=dict)
    seconds: float = 0
    timed_out: str = ""  # where the check was when its time ran out; then ``right`` only covers what it did until then
    disturbed: list[str] = field(default_factory=list)  # the operations that had a fault or a rival inside a call
    writer: str = ""  # the operation that the check is meant to disturb, if that operation writes
    unseen_drivers: list[str] = field(default_factory=list)  # in use, but Fencepost cannot see their statements

    def printable(self) -> "Result":
        """The same without passwords, and without anything that a terminal or a CI runner would obey."""
        return replace(
            self,
            headline=one_line(self.headline),
            program=printable_lines(self.program),
            script=printable_lines(self.script),
            lanes=[(handle, one_line(text)) for handle, text in self.lanes],
            rows=[(one_line(actual), one_line(expected)) for actual, expected in self.rows],
        )

    @property
    def failed(self) -> bool:
        """Whether it is to be told; advice changes no verdict."""
        return self.verdict in ("wrong", "unknown")


def did_something(did: dict[str, int]) -> bool:
    """Whether there is a count of something that was done: to choose scenes is nothing yet."""
    return any(count for word, count in did.items() if word not in ("of", SCENES))


def print_notice(notice: Notice) -> None:
    print(*printable_lines([f"fencepost: {notice.topic}: {notice.text}"]), sep="\n", file=sys.stderr)


@dataclass(frozen=True)
class Context:
    """What a runner needs of whoever starts it."""

    policy: Policy = field(default_factory=Policy.of)
    on_notice: Callable[[Notice], object] = print_notice  # gets warnings and internal errors as they happen
    shows_output: bool = True  # whether what the file prints during its import goes to stderr
    stopping: threading.Event = field(default_factory=threading.Event)  # set it to end the runner from another thread


class Runner(contextlib.AbstractContextManager["Runner"]):
    """The process, seen from outside. Beside its ``checks``, there are ``others``, for whoever names them."""

    def __init__(self, path: Path, exercise: str = "", context: Context | None = None) -> None:
        require_linux()
        self._context = context or Context()
        self._inbox = Inbox()
        self._output = tempfile.TemporaryFile()  # noqa: SIM115 - until ``close``
        self._why_ended = ConfigError(f"{path}: its import ends the process")
        # -P: a queue.py in this folder must not hide that of Python.
        command = [sys.executable, "-P", "-m", "fencepost.runner", str(path), exercise]
        environment = {"PYTHONHASHSEED": "0"}  # a set has the same order each time
        environment |= self._inbox.environment | self._context.policy.environment
        self.process: Any = subprocess.Popen(  # noqa: S603 - our own module
            command,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=None if self._context.shows_output else self._output,
            text=True,
            bufsize=1,
            env=os.environ | environment,
            process_group=0,  # Ctrl-C is for us, and it ends once nobody speaks with it
        )
        answer = self._answer()
        self.checks, self.others = ([Check(*check) for check in answer[name]] for name in ("checks", "others"))
        self._why_ended = ConfigError("its runner has ended")

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End it, and the check that it may be running."""
        if self.process.stdout.closed:
            return
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        try:
            self.process.wait(CLEAN_UP_S)
        except (
            subprocess.TimeoutExpired
        ):  # the file's import has started a thread, or does not let itself be interrupted
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
        self.process.stdout.close()
        self._pass_on_notices()
        self._inbox.close()
        with self._output:
            self._output.seek(max(0, self._output.seek(0, os.SEEK_END) - OUTPUT_BYTES))
            output = self._output.read().decode(errors="replace")
        if self.process.returncode:  # it could not even report what happened
            text = f"in a runner, which ended with status {self.process.returncode}\n{output}"
            self._context.on_notice(Notice(Topic.INTERNAL_ERROR, text))

    def run(self, check: Check) -> Result:
        if not self.process.stdout.closed:
            with contextlib.suppress(BrokenPipeError):
                self.process.stdin.write(json.dumps(asdict(check)) + "\n")
            with contextlib.suppress(ConfigError):
                result = Result(**self._answer())
                return replace(result, unseen_drivers=self._inbox.texts(Topic.UNSEEN_DRIVER))
        return Result("unknown", str(self._why_ended), program=list(self._why_ended.program))

    def _answer(self) -> dict[str, Any]:
        """Wait for the next answer. If there is no valid one, close the runner and raise ``ConfigError``."""
        try:
            answer = json.loads(self._next_line() or "{}")
        except BaseException:
            self.close()
            raise
        # A refused connection comes first: whatever else went wrong is probably its consequence.
        if refusals := self._inbox.texts(Topic.REFUSED):
            self._why_ended = ConfigError(one_line(refusals[0]))
        elif "cannot" in answer:
            headline, program = answer["cannot"]
            if drivers := self._inbox.texts(Topic.UNSEEN_DRIVER):
                program.append(f"# {unseen(drivers)}")
            self._why_ended = ConfigError(headline, program)
        elif answer:
            return dict(answer)
        self.close()
        raise self._why_ended

    def _next_line(self) -> str:
        while not self._context.stopping.is_set():
            has_ended = self.process.poll() is not None  # a daemon that it has started may keep the pipe open
            is_ready = select.select([self.process.stdout], [], [], POLL_S)[0]
            self._pass_on_notices()
            if is_ready:
                return str(self.process.stdout.readline())
            if has_ended or self._inbox.texts(Topic.REFUSED):
                break
        return ""

    def _pass_on_notices(self) -> None:
        for notice in self._inbox.receive():
            if notice.topic in (Topic.WARNING, Topic.INTERNAL_ERROR):
                self._context.on_notice(notice)


def unseen(drivers: list[str]) -> str:
    """Say what these drivers mean for a verdict."""
    return f"Fencepost cannot see the statements of {' or '.join(drivers)}, so it injected no faults between them"


def fit(replay: Callable[[Variants], Result]) -> tuple[Variants, Result]:
    """The variant with which ``replay`` comes furthest, and its result: it ends at the first wrong transition."""
    results: dict[Variants, Result] = {(): replay(())}
    ahead, seen = set(results), set[str]()

    def right(variants: Variants) -> tuple[bool, int]:
        """How much is right, for comparison."""
        return not results[variants].failed, results[variants].did.get("steps", 0)

    while ahead and len(results) < MAX_VARIANTS and not any(right(each)[0] for each in results):
        ahead.remove(changed := max(ahead, key=right))
        for name in results[changed].variants:
            if name not in seen:
                seen.add(name)
                ahead.add(other := (*changed, name))
                results[other] = replay(other)
    best = max(results, key=right)
    return best, results[best]
