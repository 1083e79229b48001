"""The judge of a fleet accepts every history that the model allows, and names the first wrong call of any other."""

import json
import sqlite3
from contextlib import closing
from functools import partial
from random import Random

import pytest

import worker
from chaos.fleet.feed_replay import FeedReplay, delta_of
from chaos.fleet.history import DamagedHistory, read_events
from chaos.fleet.judge import Judge
from chaos.fleet.queue_replay import QueueReplay
from chaos.fleet.queue_roles import QUEUE, _RecentRows
from chaos.targets import Client, Worker
from model.guarantees import OUTCOMES, QUEUE_GUARANTEES

KILLED = {"kind": "exit", "status": -9}
COMMIT = {"kind": "commit"}
LOCKED = {"kind": "locked"}
ACCEPTED = True  # what send returns
A = {"id": "a", "qty": 5}
PENDING = [1, "a", 5, "pending", 0, 3, 0, 0, 9000, None, None, None]
LEASED = [1, "a", 5, "leased", 1, 3, 1, 0, 9000, "v", 1000, None]
DONE = [1, "a", 5, "done", 1, 3, 1, 7, 9000, None, None, None]


def invoke(function, *arguments):
    return {"kind": "invoke", "function": function, "arguments": list(arguments)}


def returns(result):
    return {"kind": "return", "result": result}


def by(who, *events):
    return [event | {"who": who} for event in events]


def audit(*rows, **details):
    return by("auditor", {"kind": "audit", "jobs": list(rows), "redrives": [], "earlier_redrives": 0, **details})


def effect(job_id, qty):
    return by("service", {"kind": "effect", "id": job_id, "qty": qty})


def judged(events, target=Worker, replay=QueueReplay):
    judge = Judge(target, replay())
    judge.read(event | {"at": at_ms} for at_ms, event in enumerate(events))
    return judge


def check(events, message, *system):
    problem = judged(events, *system).problem
    assert message in problem.message if message else problem is None


ENQUEUE = invoke("enqueue", "a", 5, 0, 9000, 3)
ENQUEUED = by("p", ENQUEUE, COMMIT, returns(result=True))
CLAIM = invoke("claim", "v", 0, 1000)
CLAIMED = ENQUEUED + by("v", CLAIM, COMMIT, returns(A))
POLL = invoke("claim", "w", 0, 1000)
FINISHED = CLAIMED + by(
    "v", invoke("finish", ACCEPTED, 7, 1), COMMIT, returns({"id": "a", "token": 1, "status": "done"})
)
FINAL = {"is_final": True}

HISTORIES = {
    "a whole life": (FINISHED + effect("a", 5) + audit(DONE, **FINAL), ""),
    "two holders": (
        CLAIMED + by("w", POLL, COMMIT, returns(A)),
        'in w, claim() is {"id": "a", "qty": 5}, expected None',
    ),
    "a poll that overlaps the enqueue": (by("w", POLL) + ENQUEUED + by("w", returns(None)), ""),
    "a poll between a line and its COMMIT": (
        by("p", ENQUEUE, COMMIT) + by("w", POLL, returns(None)) + by("p", returns(result=True)),
        "",
    ),
    "a poll that overlaps the claim": (
        ENQUEUED + by("w", POLL) + by("v", CLAIM, COMMIT, returns(A)) + by("w", returns(None)),
        "",
    ),
    "a poll after the enqueue": (ENQUEUED + by("w", POLL, returns(None)), "no state during the call explains it"),
    "a claim without a transaction": (ENQUEUED + by("v", CLAIM, returns(A)), "has committed no transaction"),
    "a killed claim that has happened": (ENQUEUED + by("v", CLAIM, COMMIT, KILLED) + audit(LEASED), ""),
    "a killed claim that has not": (ENQUEUED + by("v", CLAIM, COMMIT, KILLED) + audit(PENDING), ""),
    "a killed claim that has both": (
        ENQUEUED + by("v", CLAIM, COMMIT, KILLED) + audit(LEASED) + audit(PENDING),
        'status is "pending", expected "leased"',
    ),
    "a claim that is killed before its COMMIT": (
        ENQUEUED + by("v", CLAIM, KILLED) + audit(LEASED),
        'expected "pending"',
    ),
    "a kill at after-claim": (
        ENQUEUED + by("v", CLAIM, COMMIT, {"kind": "trap", "point": "after-claim"}, KILLED) + audit(LEASED),
        'expected "pending"',
    ),
    "a kill at after-commit": (
        ENQUEUED + by("v", CLAIM, COMMIT, {"kind": "trap", "point": "after-commit"}, KILLED) + audit(PENDING),
        'expected "leased"',
    ),
    "a COMMIT that meets a lock": (ENQUEUED + by("v", CLAIM, COMMIT, LOCKED) + audit(PENDING), ""),
    "a lock error that has written": (ENQUEUED + by("v", CLAIM, COMMIT, LOCKED) + audit(LEASED), 'expected "pending"'),
    "an ended job that has vanished": (FINISHED + effect("a", 5) + audit(**FINAL), "rows.jobs has a length of 0"),
    "a job without its effect": (FINISHED + audit(DONE, **FINAL), '"a" is lost'),
    "two effects": (
        FINISHED + effect("a", 5) + effect("a", 10) + audit(DONE, **FINAL),
        "quantities [5, 10], expected only 5",
    ),
    "an effect of no job": (effect("b", 5) + audit(**FINAL), "there is no such job"),
    "an exit": (by("v", {"kind": "exit", "status": 0}), "v has ended by itself, with status 0"),
    "a damaged file": (audit(damage="page 2 is never used"), "the database is damaged"),
}


@pytest.mark.parametrize(("events", "message"), HISTORIES.values(), ids=HISTORIES)
def test_a_history_of_the_queue(events, message):
    check(events, message)


def test_a_function_that_only_ever_fails_with_a_lock_error_has_not_been_checked():
    locked_out = by("v", CLAIM, LOCKED) * 20
    assert judged(ENQUEUED + locked_out).functions_without_a_result() == ["claim"]
    assert judged(CLAIMED + locked_out).functions_without_a_result() == []


def test_each_call_is_held_to_the_guarantees(monkeypatch):
    monkeypatch.setitem(
        QUEUE_GUARANTEES, "nothing is leased", lambda step: ["leases"] * bool(list(step.written_leases()))
    )
    check(CLAIMED, "in v, claim() breaks the guarantee that nothing is leased")


def line(who, seq, *others):
    return by(who, invoke("consume_line", seq), *others)


def store(last, total):
    ledger = [[seq, delta_of(seq)] for seq in range(last + 1)]
    return by("auditor", {"kind": "audit", "checkpoint": [[1, last, total]], "first": 0, "ledger": ledger})


FIRST = line("r", 0, COMMIT, returns("ACK 0\n"))
TWO = FIRST + line("r", 1, COMMIT, returns("ACK 1\n"))
FEEDS = {
    "a duplicate": (TWO + line("s", 0, returns("ACK 0\n")) + store(1, delta_of(0) + delta_of(1)), ""),
    "a duplicate that counts": (
        FIRST + line("s", 0, COMMIT, returns("ACK 0\n")) + store(0, 2 * delta_of(0)),
        "total is",
    ),
    "an ACK before the commit": (line("r", 0, returns("ACK 0\n"), COMMIT), "has committed no transaction"),
    "an ACK after a gap": (FIRST + line("r", 2, COMMIT, returns("ACK 2\n")), "expected Gap"),
    "no ACK": (line("r", 0, COMMIT, {"kind": "lost"}) + store(0, delta_of(0)), ""),
    "a late RESUME of another receiver": (TWO + by("s", invoke("resume"), returns(-1)), ""),
    "a RESUME before its own ACK": (TWO + by("r", invoke("resume"), returns(0)), "resume() is 0, expected 1"),
    "a RESUME that is ahead": (FIRST + by("s", invoke("resume"), returns(1)), "resume() is 1, expected 0"),
    "a result from two reads": (
        by("s", invoke("run_client")) + FIRST + by("s", returns([-1, delta_of(0)])),
        "run_client()",
    ),
}


@pytest.mark.parametrize(("events", "message"), FEEDS.values(), ids=FEEDS)
def test_a_history_of_the_receivers(events, message):
    check(events, message, Client, FeedReplay)


def sent_for(ticket):
    return ticket and {"id": ticket["id"], "qty": ticket["qty"]}


class Simulation:
    """The real queue in one process, with its calls logged as if they overlapped, and some of them killed."""

    def __init__(self, con, random):
        self.con = con
        self.random = random
        self.events = []
        self.now_ms = 0

    def run(self, steps):
        processes = [self.process(f"worker{number}") for number in range(4)]
        recent_rows = _RecentRows()
        for step in range(steps):
            self.now_ms += self.random.choice([0, 10, 300])
            next(self.random.choice(processes))
            if step % 20 == 0:
                self.events += audit(**recent_rows(self.con))
        for name in range(4):
            self.events += by(f"worker{name}", KILLED)
        self.events += by("auditor", {"kind": "audit", "is_final": True, **QUEUE.all_rows(self.con)})
        return json.loads(json.dumps(self.events))

    def process(self, who):
        con, random = self.con, self.random
        while True:
            job_id, now_ms = f"job{len(self.events) // 30 - random.randrange(3)}", self.now_ms
            limits = (now_ms, 2000, random.choice([1, 2]))
            enqueue = partial(worker.enqueue, con, {"id": job_id, "qty": 5}, *limits)
            yield from self.call(who, invoke("enqueue", job_id, 5, *limits), enqueue)
            claim = partial(worker.claim, con, who, now_ms)
            if ticket := (yield from self.call(who, invoke("claim", who, now_ms, 1000), claim, sent_for)):
                yield from self.finish(who, ticket)
            for (dead,) in con.execute("SELECT id FROM jobs WHERE status = 'dead' LIMIT 1").fetchall():
                order = (dead, now_ms, 2000, "why")
                yield from self.call(who, invoke("redrive", *order), partial(worker.redrive, con, *order))

    def finish(self, who, ticket):
        response, now_ms = self.random.choice([True, True, "Retryable", "Permanent"]), self.now_ms
        if response is True and effect(ticket["id"], 5)[0] not in self.events:
            self.events += effect(ticket["id"], 5)
        yield from self.call(
            who,
            invoke("finish", response, now_ms, 0),
            lambda: worker.finish(self.con, ticket, OUTCOMES[repr(response)], now_ms),
            lambda status: {"id": ticket["id"], "token": ticket["token"], "status": status or "stale"},
        )

    def call(self, who, invocation, perform, seen=lambda result: result):
        self.events += by(who, invocation)
        yield
        fate = self.random.choice(["returns"] * 8 + ["dies before its COMMIT", "dies after it"])
        if fate == "dies before its COMMIT":
            self.events += by(who, COMMIT, KILLED)
            return None
        changes = self.con.total_changes
        try:
            result = perform()
            ending = returns(seen(result))
        except ValueError:
            result, ending = None, {"kind": "return", "error": "ValueError"}
        self.events += by(who, COMMIT) * (self.con.total_changes != changes)
        yield
        self.events += by(who, ending if fate == "returns" else KILLED)
        return result if fate == "returns" else None


def simulated(seed, tmp_path, steps=300):
    with closing(worker.open_queue(tmp_path / f"{seed}.db")) as con:
        con.execute("PRAGMA synchronous = OFF")
        return Simulation(con, Random(seed)).run(steps)


@pytest.mark.parametrize("seed", range(10))
def test_a_random_history_passes_and_fails_with_any_claim_changed(seed, tmp_path):
    events = simulated(seed, tmp_path)
    judge = judged(events)
    assert (judge.problem, judge.has_final_rows) == (None, True)

    sent = [event for event in events if isinstance(event.get("result"), dict) and "qty" in event["result"]]
    Random(seed).choice(sent)["result"]["id"] = "other"
    assert 'claim()["id"] is "other"' in judged(events).problem.message


def test_the_model_gets_only_the_open_jobs_however_long_the_history_is(tmp_path):
    judge = judged(simulated(0, tmp_path, steps=3000))
    with closing(sqlite3.connect(tmp_path / "0.db")) as con:
        (jobs,) = con.execute("SELECT count(*) FROM jobs").fetchone()
    assert judge.problem is None
    assert max(judge.measurements.backlog) < jobs / 4


def test_a_line_that_a_kill_has_cut_short_does_not_count(tmp_path):
    file = tmp_path / "history.jsonl"
    file.write_text('{"at":1,"kind":"comm{"at":2,"kind":"exit","who":"v"}\n{"at":3,"ki')
    assert list(read_events(file)) == [{"at": 2, "kind": "exit", "who": "v"}]
    file.write_text("[]\n")
    with pytest.raises(DamagedHistory, match=r"history\.jsonl:1 is not an event"):
        list(read_events(file))
