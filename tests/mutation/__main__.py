"""Judge implementations that are known: each wrong one must be found, and each right one must be valid.

The checks that found a wrong one before come first, so that most take less than a second. A right one is asked every
check, which takes a minute. With ``--full`` each technique is asked alone, and the table says which one misses what.
That takes hours; with ``--record``, it can be interrupted at any time, and goes on there the next time.
"""

import argparse
import json
import random
import sys
import tempfile
import threading
from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import product
from multiprocessing.pool import ThreadPool
from pathlib import Path

from fencepost.report.verdict import GRAVITY
from fencepost.runner import Check, Result, Runner
from tests.mutation.faults import HERE, SHIPPED, Candidate, candidates

EXERCISES = ("worker", "client")
RECORD = HERE / "found.json"
"""By name and technique: the part that found it, or null where the whole technique, asked alone, did not."""

Found = dict[str, str | None]
TELL_EVERY = 50
MAX_SEEDS = 6
QUICK_CHECKS, QUICK_EFFORT = 10, 0.25


def main() -> int:
    """Status 1 if an answer is not what it must be."""
    parser = argparse.ArgumentParser(prog="python -m tests.mutation", description=__doc__)
    parser.add_argument("text", nargs="*", help="only those whose names contain one of these texts")
    parser.add_argument("--quick", action="store_true", help=f"ask each right one only {QUICK_CHECKS} checks, by lot")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="of the lot, and of the checks")
    parser.add_argument("--technique", action="append", help="ask only this one; may be given several times")
    parser.add_argument("--effort", type=float, default=1, metavar="N", help="as for `fencepost gate`")
    parser.add_argument("--full", action="store_true", help="ask each technique about each wrong one not on record")
    parser.add_argument("--record", action="store_true", help="keep what was found, for the next exam")
    options = parser.parse_args()
    everybody = (each for exercise in EXERCISES for each in candidates(exercise))
    named = [each for each in everybody if any(text in each.name for text in options.text or [""])]
    known: dict[str, Found] = json.loads(RECORD.read_text()) if RECORD.exists() else {}
    if options.full:
        named = [each for each in named if each.must_be != "right"]
    exam, pool, failed, count, asked = Exam(options, known), ThreadPool(), 0, 0, 0
    print(f"{len(named)} implementations, seed {options.seed}", flush=True)
    try:
        for count, (each, results) in enumerate(pool.imap_unordered(exam.ask, named), 1):
            asked += len(results)
            if each.must_be != "right":
                known[each.title] = known.get(each.title, {}) | _found(results, full=options.full)
            verdict = max((result.verdict for _, result in results), key=GRAVITY.index, default="right")
            right = verdict == each.must_be or (each.advised and verdict == "advice")
            if not (any(known[each.title].values()) if options.full else right):
                failed += 1
                gravest = ((check, said.headline) for check, said in results if said.verdict == verdict != "right")
                why = next((f"{check.technique}[{check.part}]: {headline}" for check, headline in gravest), each.why)
                print(f"{each.title}: {verdict}, must be {each.must_be}: {why}", flush=True)
            if count % TELL_EVERY == 0:
                print(f"{count} of {len(named)}", flush=True)
    except KeyboardInterrupt:
        print("interrupted: what was asked until now counts")
    finally:
        pool.terminate()
        if options.record:
            lines = (f"{json.dumps(name)}: {json.dumps(known[name], sort_keys=True)}" for name in sorted(known))
            RECORD.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    if options.full:
        print(*_table(known), sep="\n")
    print(f"{count - failed} passed, {failed} failed, in {asked:,} checks")
    return failed > 0


class Exam:
    """Asks with runners that are started when they are needed: each thread has one for each exercise."""

    def __init__(self, options: argparse.Namespace, known: Mapping[str, Found]) -> None:
        self.options, self.known = options, known
        self.runners: dict[tuple[int, str], Runner] = {}

    def ask(self, candidate: Candidate) -> tuple[Candidate, list[tuple[Check, Result]]]:
        """Ask until the verdict can only be what it must be; with ``--full``, each technique until it has found it."""
        mine, answers = (threading.get_ident(), candidate.exercise), list[tuple[Check, Result]]()
        if mine not in self.runners:
            self.runners[mine] = Runner(SHIPPED / f"{candidate.exercise}.py", candidate.exercise)
        runner = self.runners[mine]
        done = set(self.known.get(candidate.title, {})) if self.options.full else set[str]()
        with tempfile.TemporaryDirectory(prefix="fencepost-exam-") as folder:
            file = Path(folder, f"{candidate.exercise}.py")
            file.write_text(candidate.text)
            for check in self._checks(candidate, runner):
                if check.technique not in done:
                    answers.append((check, result := runner.run(replace(check, solution=str(file)))))
                    if result.verdict in {"wrong", candidate.must_be} - {"right"}:
                        done.add(check.technique)
                    if not self.options.full and (done or result.verdict == "unknown"):
                        break
        return candidate, answers

    def _checks(self, candidate: Candidate, runner: Runner) -> Iterator[Check]:
        """First the checks that found it before (clauses first: only they know advice), then those techniques."""
        mine = self.known.get(candidate.title, {}).items()
        techniques, effort = self.options.technique, self.options.effort
        asked = [check for check in runner.checks if not techniques or check.technique in techniques]
        if self.options.quick and candidate.must_be == "right":
            chance = random.Random(f"{self.options.seed} {candidate.name}")
            asked, effort = chance.sample(asked, min(QUICK_CHECKS, len(asked))), effort * QUICK_EFFORT

        def order(attempt: tuple[int, Check]) -> tuple[object, ...]:
            turn, check = attempt
            part = dict(mine).get(check.technique)
            return part != check.part, not part, turn, part == check.part and check.technique != "clauses"

        turns = 1 if self.options.full or candidate.must_be == "right" else MAX_SEEDS
        for turn, check in sorted(product(range(turns), asked), key=order):
            yield replace(check, seed=self.options.seed + turn, effort=effort)


def _found(results: list[tuple[Check, Result]], *, full: bool) -> Found:
    """The part of each technique that has found something; if all were asked, also which techniques have not."""
    parts = {check.technique: check.part for check, result in results if result.verdict in ("wrong", "advice")}
    return {check.technique: None for check, result in results if full and result.verdict != "unknown"} | parts


def _table(known: dict[str, Found]) -> Iterator[str]:
    """What each technique alone finds, of those that every technique has been asked about."""
    for exercise in EXERCISES:
        founds = {name: found for name, found in known.items() if name.startswith(f"{exercise}: ")}
        techniques = sorted({technique for found in founds.values() for technique in found})
        whole = {name: found for name, found in founds.items() if len(found) == len(techniques)}
        for technique in techniques:
            caught = [name for name, found in whole.items() if found[technique]]
            only = [name for name in caught if sum(map(bool, whole[name].values())) == 1]
            yield f"{exercise} {technique:<11} finds {len(caught)} of {len(whole)}; nothing else finds {len(only)}"


if __name__ == "__main__":
    sys.exit(main())
