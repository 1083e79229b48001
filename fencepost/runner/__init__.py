"""Runs checks, each in a process of its own: whatever the code under test does there, it cannot harm the next check.

Nothing of the system is loaded here: ``Runner`` starts a process for that, ``__main__``, and speaks with it in
lines of JSON.
"""

import contextlib
import json
import os
import subprocess
import sys
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any, Literal

from fencepost.errors import NoSystem
from fencepost.model.explore import SCENES

PATIENCE_S = 20.0  # no call takes so long: a lock is waited for a few seconds at most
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

    @property
    def failed(self) -> bool:
        """Whether it is to be told; advice changes no verdict."""
        return self.verdict in ("wrong", "unknown")


def did_something(did: dict[str, int]) -> bool:
    """Whether there is a count of something that was done: to choose scenes is nothing yet."""
    return any(count for word, count in did.items() if word not in ("of", SCENES))


class Runner(contextlib.AbstractContextManager["Runner"]):
    """The process, seen from outside. Beside its ``checks``, there are ``others``, for whoever names them."""

    def __init__(self, path: Path, exercise: str = "") -> None:
        # -P: a queue.py in this folder must not hide that of Python.
        command = [sys.executable, "-P", "-m", "fencepost.runner", str(path), exercise]
        same = {**os.environ, "PYTHONHASHSEED": "0"}  # a set has the same order each time
        self.process: Any = subprocess.Popen(  # noqa: S603 - our own module
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1, env=same, process_group=0
        )  # not in ours: Ctrl-C is for us, and it ends once nobody speaks with it
        answer = self._answer()
        if "checks" not in answer:
            self.close()
            raise NoSystem(*answer.get("cannot", [f"{path}: its import ends the process"]))
        self.checks, self.others = ([Check(*check) for check in answer[name]] for name in ("checks", "others"))

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End it, and the check that it may be running."""
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        self.process.wait()
        self.process.stdout.close()

    def run(self, check: Check) -> Result:
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.write(json.dumps(asdict(check)) + "\n")
        return Result(**(self._answer() or {"verdict": "unknown", "headline": "its runner has ended"}))

    def _answer(self) -> dict[str, Any]:
        return dict(json.loads(self.process.stdout.readline() or "{}"))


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
