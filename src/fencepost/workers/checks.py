"""A whole worker is disturbed: it is killed, told to stop, over its time limit, or held up while another one works.

This happens at each place that an undisturbed worker comes to: "COMMIT #2" is the second answer to a COMMIT. Then a new
worker begins. In the end, each job must have been done as often as it was promised.
"""

import json
import os
import re
import signal
import textwrap
from collections.abc import Sequence
from typing import cast

import psutil

from fencepost.engine.context import Explored, Work
from fencepost.engine.instance import BUSY
from fencepost.engine.stopwatch import Stopwatch
from fencepost.errors import Clause, ConfigError, Unsupported, Violation
from fencepost.program.deployment import EVENTS, GRACE_S, Deployment, killed, send
from fencepost.program.inside import JOBS
from fencepost.storage.files import Files, ours
from fencepost.workers.target import PROMISES, Jobs
from fencepost.workers.time_warp import Waits

QUIET_S, PATIENCE_S = 1.5, 6
"""Workers get their usual time and ``QUIET_S`` more. If a job is still not done, they get ``PATIENCE_S``, too."""
WORKERS, OFTEN = 3, 4  # so many places of one name are tried; three times as many while jobs are not done
LOST, TWICE, WAITS, LEFT = range(4)
"""What is found is told in this order."""
TIDY = Clause("left", "advice", "When all jobs are done, none is stored as if it were not.", "It piles up.", ())
OF_JOBS, UNSEEN = ("did ", "the start of job "), "its storage"


def parts(technique: str, explored: Explored) -> list[str]:
    """The places at which this technique has something to do."""
    return [place for place, fit in cast(Jobs, explored.system.model).places.items() if technique in fit]


class Run(Deployment):
    """A deployment on a new storage with these jobs. It stops waiting as soon as the verdict is clear."""

    def __init__(self, work: Work, technique: str = "", names: str = JOBS[:2]) -> None:
        self.jobs, self.names = cast(Jobs, work.explored.system.model), names
        super().__init__(work.folder, *self.jobs.settings)
        self.least, self.most = PROMISES[self.jobs.promises.get(technique, "exactly once")]
        self.watch, self.waits, self.storage = Stopwatch(os.getpid()), Waits(str(work.folder)), self.jobs.storage
        self.has_clock, self.ready = self.storage.shift(0), list[psutil.Popen]()
        for _ in range((WORKERS + 1) * self.jobs.sets_up):  # each imports the file on a new storage, and waits
            self._begin(f"os.kill(os.getpid(), signal.SIGSTOP); os.chdir({str(self.jobs.home)!r})")
            self.ready.append(super().start())
            self.wait(PATIENCE_S, lambda: self.ready[-1].status() in ("stopped", "zombie"))
        self._begin()
        if not self.put(names):
            does = f"raises {self.said(self.processes[-1])}" if self.processes[-1].poll() else "does not return"
            raise ConfigError(f"{self.name}: put(job) or make() {does}")

    def now(self) -> float:
        """The seconds that the workers have had. If they only wait, and the server too, all clocks jump first."""
        workers = [each.pid for each in self.processes if each.poll() is None and each.status() != "stopped"]
        if self.has_clock and (ahead := self.waits.jump(workers, ours)):
            self.board[0] += ahead
            self.storage.shift(self.board[0] / 1e9)
        self.look_s = self.waits.look_s()
        return self.watch.look() + self.waits.ends[0] / 1e9

    def _begin(self, after_import: str = "") -> None:
        for storage in (Files(), self.storage):
            storage.load(self.jobs.home, {})
        os.chdir(self.jobs.home)
        (self.folder / "sitecustomize.py").write_text(f"{self.jobs.site}\n{after_import}")

    def start(self, *calls: Sequence[str]) -> psutil.Popen:
        if calls or not self.ready:
            return super().start(*calls)
        send(signal.SIGCONT, self.ready[-1])
        return self.ready.pop()

    def said(self, process: psutil.Popen) -> str:
        """The last error that it has printed, or its last line."""
        text = (self.folder / f"log {self.processes.index(process)}").read_text(errors="replace").strip()
        return str([text.rpartition("\n")[2], *re.findall(r"^[\w.]+Error: .*", text, re.MULTILINE)][-1])

    def can(self, technique: str, place: str, limit: int) -> bool:
        """Only a server can fail to answer. A job that is out of time before it has done anything may be given up."""
        if technique == "limited":
            return bool(limit) and not place.startswith("the start of job")
        return technique != "unanswered" or not (place.startswith(OF_JOBS) or isinstance(self.storage, Files))

    def missing(self, least: float = 1) -> str:
        return next((f"job {name!r}" for name in self.names if self.count[f"did {name}"] < least), "")

    def too_often(self) -> str:
        done = ((name, self.count[f"did {name}"]) for name in self.names)
        return next((f"job {name!r} is done {count} times" for name, count in done if count > self.most), "")

    def left(self) -> str:
        return min(_words(self.storage.rows(self.jobs.home)) & {*self.jobs.words}, default="")

    def another(self, seconds: float) -> None:
        self.storage.shift(self.board[0] / 1e9 + seconds)
        super().another(seconds)

    def settle(self) -> None:
        def over() -> bool:  # where a job may be done only once, a later moment can still be wrong
            return bool(self.too_often()) or not (self.most == 1 or self.missing() or self.left())

        self.wait(self.jobs.usual_s + QUIET_S, over)

    def waiting(self) -> str:
        """Wait for the jobs that must be done. Returns the first one that is not; empty if all are."""
        while (job := self.missing(self.least)) and self.wait(PATIENCE_S, lambda: self.missing() != job):
            self.settle()
        return job

    def judge(self, found: dict[int, str], *steps: str) -> None:
        """Raise the worst that was found. ``steps``: what has happened, as lines of a program."""
        for harm, headline in sorted(each for each in ({TWICE: self.too_often()} | found).items() if each[1]):
            command = textwrap.shorten(getattr(self.jobs.subject, "WORKER", "worker()"), 40, placeholder=" ...")
            put = "; ".join(f"put({name!r})" for name in self.names)
            done = ", ".join(f"{name} {self.count[f'did {name}']} x" for name in self.names)
            wrong = Violation(headline, [put, *(f"{command}  # {each}" for each in self.story), f"# done: {done}"])
            raise wrong.having(harm=harm, clauses=[TIDY] * (harm == LEFT), script=self.jobs.script(self.names, *steps))


def _words(rows: set[tuple[str, str]]) -> set[str]:
    """What these rows say, without numbers, times and ids."""
    words = re.compile(r"(?<![\w+/=-])[A-Za-z_]{2,}(?![\w+/=-])").findall
    return {f"{word} in {':'.join(words(table))}" for table, row in rows for word in words(row)}


class Walk(Run):
    """Nobody disturbs the worker: at each of its places, we look whether it has written something."""

    seen: Sequence[tuple[float, set[tuple[str, str]]]] = ()
    before_jobs: tuple[str, ...] = ()  # the places before the worker takes its first job
    first_with_a_job = 0  # the index in ``seen`` from which on a job is being worked on

    def came(self, place: str, address: bytes, asked: float, _process: int, _thread: int, limit: int) -> None:
        number, of_job = int(place.rpartition("#")[2]), place.startswith(OF_JOBS)
        if self.seen and number <= OFTEN * (3 if self.missing() else 1):
            if (rows := self.storage.rows(self.jobs.home)) != self.seen[-1][1]:
                self.seen = [*self.seen, (self.waits.now_ns() / 1e9, rows)]
            self.before_jobs += (place,) if self.seen[0][1] <= rows else ()  # no row of ``put`` has changed yet
            if not self.first_with_a_job and (of_job or not self.seen[0][1] <= rows):
                self.first_with_a_job = len(self.seen) - 1
            written = self.seen[-1][0] > asked or of_job  # another thread may have come to its place first
            # A killed worker leaves only what it has written; one that goes on may act on what it has read.
            goes_on = ["stopped", "limited", *["held_up"] * (self.jobs.promises["held_up"] != "at least once")]
            fit = EVENTS if written else goes_on * (number == 1)
            self.jobs.places[place] = [technique for technique in fit if self.can(technique, place, limit)]
        self.go_on(address=address)


def walk(work: Work) -> None:
    """Let the worker do all jobs undisturbed, and show what ``Jobs`` has to know."""
    with Walk(work) as run:
        run.seen, run.board[1] = [(0, run.storage.rows(run.jobs.home))], True
        began, worker = run.now(), run.start()
        run.wait(2 * PATIENCE_S, lambda: not run.missing() or worker.poll() is not None)
        usual_s, places = run.now() - began, run.jobs.places
        run.wait(QUIET_S, lambda: worker.poll() is not None)
        if wrong := run.too_often() or (run.missing() and f"{run.missing()} is never done"):
            ends = "does the job call did(job)?" if worker.poll() is None else f"it ends with status {worker.poll()}"
            said = run.said(worker) and f" (it has said: {run.said(worker)})"
            raise ConfigError(f"although nobody disturbs the worker, {wrong}; {ends}{said}")
        of_jobs = [run.seen[0], *run.seen[run.first_with_a_job :]]  # what comes and goes as the worker starts is no job
        words = _words(set().union(*(rows for _, rows in of_jobs))) - _words(run.storage.rows(run.jobs.home))
    places = dict(sorted(places.items(), key=lambda each: each[0] in run.before_jobs))  # these are tried last
    if all(place.startswith(OF_JOBS) for place in places):
        places[UNSEEN] = ["killed", "stopped"]
    work.shows = [json.dumps({"places": places, "words": [*words], "usual_s": usual_s})]


def together(work: Work) -> None:
    """Several workers at full speed: what no place shows."""
    with Run(work, "together", JOBS) as run:
        workers, run.story = [run.start() for _ in range(WORKERS)], [f"{WORKERS} at the same time"]
        run.wait(run.jobs.usual_s + QUIET_S)  # one may do all before the others have begun
        job, ended = run.waiting(), [run.said(each) for each in workers if each.poll()]
        ends = next((f"beside others, a worker ends: {said}" for said in ended if not BUSY.search(said)), "")
        steps = f"workers = [run.start() for _ in range({WORKERS})]", "run.settle()", "print(workers)"
        run.judge({LOST: job and f"{job} is never done", WAITS: ends}, *steps)
    work.did["jobs done by several workers"] += len(JOBS)


def disturb(technique: str, work: Work) -> None:
    """Wrong unless all is as promised once this has happened to a worker at the place."""
    if work.part == UNSEEN:
        raise Unsupported("no statement is seen, as with a driver in C")
    with Run(work, technique) as run:
        if not run.start_until(work.part, run.jobs.usual_s + PATIENCE_S):
            raise Unsupported("the worker does not always come there")
        if not run.can(technique, work.part, run.there[-1]):
            raise Unsupported("this technique does not apply to this place")
        run.story.insert(0, f"{EVENTS[technique](run)} {work.part}" + ("" if run.ends else ", and is killed later"))
        steps, found = [f"assert run.start_until({work.part!r})", f"{technique}(run)"], dict[int, str]()
        if not run.ends:
            found[WAITS] = f"the worker does not end within {GRACE_S} s: a deployment kills it"
            steps.append("print('it ends in time:', run.ends)")
        elif technique == "stopped" and (job := run.waiting()):
            found[WAITS] = f"{job} is not given back: it waits until its lease is over"
        if run.missing(run.least) and not run.too_often():  # some clean up in two steps
            run.another(run.lease_s)
            job = run.missing() if found else run.waiting()
            steps += ["run.another(run.lease_s)"] * bool(job or run.too_often())
            if job and not (run.has_clock or found):
                raise Unsupported("a job may wait for its lease, and the clock of this server cannot be set")
            if job and run.first.poll() is None:
                killed(run)
                run.story[-1] += ", when the first one is killed"
                found[WAITS] = f"{job} waits as long as that worker lives"
            found[LOST] = f"{job} is never done" if run.missing() and run.has_clock and not run.too_often() else ""
        work.did["workers disturbed"] += 1
        left = "" if run.missing() else run.left()
        run.judge(found | {LEFT: left and f"something is left: {left}"}, *steps)
