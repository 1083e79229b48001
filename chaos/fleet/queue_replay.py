"""Replays the history of a queue on ``model/worker.py``.

The model takes time in proportion to its jobs. So a world has only the jobs that are open. One that has ended is put
aside, and comes back for a call that names it.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Any, NamedTuple

from chaos.fleet.history import Event, Record
from chaos.fleet.system import Step, Unexplained, breach_in, require_same
from model.arguments import History
from model.calls import REOPEN, Call, literal
from model.guarantees import OUTCOMES
from model.operations import OPERATIONS
from model.transitions import Transition
from model.worker import RETRY_BASE_MS, RETRY_CAP_MS, UNFINISHED, Audit, Job, Lease, State, retry_delay


class World(NamedTuple):
    jobs: tuple[Job, ...] = ()
    """Their ``seq`` counts all jobs, including those that are put aside."""
    total: int = 0
    redrives: tuple[Audit, ...] = ()
    tickets: tuple[tuple[str, Lease], ...] = ()
    """The latest of each worker. ``run_once`` does not show its ticket, so this is the model's."""


class QueueReplay:
    initial = World()

    def __init__(self) -> None:
        self._ended: dict[str, Job] = {}
        """The row in a world takes precedence."""
        self._redrives: list[Audit] = []
        self._effects: defaultdict[str, list[object]] = defaultdict(list)

    def step(self, world: World, record: Record) -> Step[World]:
        tickets = dict(world.tickets)
        arguments = record.arguments
        if record.function == "claim":
            call, named = Call("claim", *arguments), []
        elif record.function == "finish":
            ticket = tickets.get(record.who)
            if ticket is None:
                return Step(world, None, None, (), breach="follows a call of send without a claim")
            call, named = _finish(ticket, *arguments), [ticket.id]
        else:
            call, named = Call(record.function, *arguments), arguments[:1]

        jobs = self._with(world.jobs, named)
        transition = Transition(History(_numbered(State(tuple(jobs)))), call)
        result: Any = transition.result
        if record.function == "claim" and result:
            if record.has_returned:
                tickets[record.who] = Lease._make(result[name] for name in Lease._fields)
            result = {"id": result["id"], "qty": result["qty"]}  # what send gets
        elif record.function == "finish":
            result = {"id": named[0], "token": call.tickets[0].token, "status": result or "stale"}

        seqs = {job.id: job.seq for job in jobs}
        after = tuple(job._replace(seq=seqs.get(job.id, world.total + 1)) for job in transition.after.jobs)
        after = tuple(job for job in after if job != self._ended.get(job.id))  # or equal worlds would look different
        total = world.total + 1 if transition.jobs.has_new_job else world.total
        world = World(after, total, world.redrives + transition.after.redrives, tuple(sorted(tickets.items())))
        seen = record.end and record.end.get("result")
        items = [
            *named,
            *(job.id for job in transition.jobs.written),
            *([seen.get("id")] if isinstance(seen, dict) else []),
        ]
        return Step(world, call, result, items, transition.changes_state, breach_in(transition))

    def _with(self, jobs: Sequence[Job], ids: Iterable[str]) -> list[Job]:
        present = {job.id for job in jobs}
        ended = [self._ended[job_id] for job_id in ids if job_id not in present and job_id in self._ended]
        return sorted([*jobs, *ended], key=attrgetter("seq"))

    def compare(self, world: World, audit: Event) -> None:
        if any(len(row) != len(Job._fields) for row in audit["jobs"]):
            raise Unexplained(f"jobs has {len(audit['jobs'][0])} columns, but the model has {len(Job._fields)}")
        actual = State(tuple(map(Job._make, audit["jobs"])), tuple(map(Audit._make, audit["redrives"])))
        if audit.get("is_final"):
            expected = State(tuple(self._with(world.jobs, self._ended)), self._redrives_after(0, world))
        else:
            ids = dict.fromkeys(job.id for job in actual.jobs)
            jobs = [job for job in self._with(world.jobs, ids) if job.id in ids or job.status in UNFINISHED]
            expected = State(tuple(jobs), self._redrives_after(audit["earlier_redrives"], world))
        differences = {row[1:] for table in actual for row in table} ^ {row[1:] for table in expected for row in table}
        items = sorted({str(job_id) for job_id, *_ in differences})
        if items:  # show only those
            actual, expected = (_only(items, each) for each in (actual, expected))
        require_same(_numbered(actual), _numbered(expected), "the rows are not what the calls explain: rows", items)

    def _redrives_after(self, count: int, world: World) -> tuple[Audit, ...]:
        return (*self._redrives[count:], *world.redrives[max(0, count - len(self._redrives)) :])

    def settle(self, world: World) -> World:
        self._ended |= {job.id: job for job in world.jobs if job.status not in UNFINISHED}
        self._redrives += world.redrives
        return world._replace(jobs=tuple(job for job in world.jobs if job.status in UNFINISHED), redrives=())

    def note(self, event: Event) -> None:
        if event["kind"] == "effect":
            self._effects[str(event["id"])].append(event["qty"])

    def backlog(self, world: World) -> int:
        return len(world.jobs)

    def conclude(self, world: World) -> int:
        jobs = self._ended | {job.id: job for job in world.jobs}
        for job_id, quantities in self._effects.items():
            if job_id not in jobs or quantities != [jobs[job_id].qty]:
                expected = f"only {jobs[job_id].qty}" if job_id in jobs else "none, since there is no such job"
                message = (
                    f"the service has applied {literal(job_id)} with the quantities {quantities}, expected {expected}"
                )
                raise Unexplained(message, [job_id])
        for job in jobs.values():
            if job.status == "done" and job.id not in self._effects:
                raise Unexplained(
                    f"{literal(job.id)} is lost: it is done, but the service has not applied it", [job.id]
                )
        return sum(job.status == "dead" for job in jobs.values())

    def sequences(self, calls: Sequence[tuple[Record, Step[World]]]) -> Iterator[list[Call]]:
        """Yield the transactions, then the same with the file reopened before each, and then with whole runs."""
        made = [(record, step.call) for record, step in calls if step.call]
        plain = [_as_killed(record, call) for record, call in made]
        yield plain
        yield [each for call in plain for each in (REOPEN, call)]
        yield list(_as_runs(made))


def _finish(ticket: Lease, response: object, now_ms: int, jitter: float) -> Call:
    """Return the call with which a run must record this response of ``send``."""
    outcome = OUTCOMES[repr(response)]
    delay_ms = retry_delay(ticket.attempt, RETRY_BASE_MS, RETRY_CAP_MS, jitter) if outcome == "retry" else 0
    return Call("finish", ticket, outcome, now_ms, delay_ms)


def _as_killed(record: Record, call: Call) -> Call:
    return call.with_kill(record.hook) if record.hook in OPERATIONS[call.operation].hooks else call


def _as_runs(made: Sequence[tuple[Record, Call]]) -> Iterator[Call]:
    """Put a ``run_once`` in place of each claim and its finish, since the mistake may lie between the two."""
    for position, (record, call) in enumerate(made):
        if record.function == "claim":
            later = next((each for each, _ in made[position + 1 :] if each.who == record.who), None)
            owner, claim_ms, lease_ms = record.arguments
            response, finish_ms, jitter = (
                later.arguments if later and later.function == "finish" else (None, claim_ms, 1)
            )
            yield Call("run_once", owner, claim_ms, response, finish_ms, jitter, lease_ms)
        elif record.function != "finish":
            yield call


def _only(ids: Sequence[str], state: State) -> State:
    return State(
        tuple(job for job in state.jobs if job.id in ids), tuple(audit for audit in state.redrives if audit.id in ids)
    )


def _numbered(state: State) -> State:
    """SQLite may leave gaps in ``seq``, and only the order matters."""
    jobs = tuple(job._replace(seq=seq) for seq, job in enumerate(state.jobs, start=1))
    redrives = tuple(audit._replace(seq=seq) for seq, audit in enumerate(state.redrives, start=1))
    return state._replace(jobs=jobs, redrives=redrives)
