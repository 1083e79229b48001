"""The lease queue as a system: producers, workers and an operator on one file, and a service that receives the jobs."""

import http.client
import json
import sqlite3
import threading
import time
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from functools import partial, wraps
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from typing import Any

from chaos.fleet.auditor import auditor
from chaos.fleet.member import CONNECT, LEASE_MS, Member, Phase, begin_of
from chaos.fleet.queue_replay import QueueReplay
from chaos.fleet.supervisor import Fleet, Role
from chaos.fleet.system import System
from chaos.servers import HOST
from model.calls import Call
from model.operations import OPERATIONS

PRODUCERS = ("p", "q")
"""The ids of their jobs begin with these."""
TICK_MS = 500
JOBS_PER_WORKER_S = 6
MAX_JOBS_PER_S = 50
SERVICE_TIME_S = 0.03
"""So a worker holds a lease for about a third of its time, and a fault is likely to meet one."""
POLL_S = 0.05
AFTER_SEND = "after-send"
OPEN = "status IN ('pending', 'leased')"


@contextmanager
def _roles(workers: int) -> Iterator[Mapping[str, Role]]:
    gap_s = len(PRODUCERS) / min(MAX_JOBS_PER_S, JOBS_PER_WORKER_S * workers)
    in_a_run = [hook for name in ("claim", "finish", "run_once") for hook in OPERATIONS[name].hooks]
    with _Service() as service:
        roles = {"service": Role(service.serve), "auditor": auditor(_RecentRows())}
        for prefix in PRODUCERS:
            produce = partial(_produce, prefix, gap_s)
            roles[f"producer-{prefix}"] = Role(
                produce, [begin_of("enqueue")], list(OPERATIONS["enqueue"].hooks), is_source=True
            )
        for number in range(1, workers + 1):
            work = partial(_work, service.server_address[1], keeps_its_connection=number % 2 == 0)
            roles[f"worker-{number}"] = Role(
                work, [begin_of("claim"), begin_of("finish")], [*dict.fromkeys(in_a_run), AFTER_SEND]
            )
        yield roles | {
            "operator": Role(_redrive, [begin_of("redrive")], list(OPERATIONS["redrive"].hooks), is_source=True)
        }


def _open(member: Member) -> sqlite3.Connection:
    con = None
    while con is None:
        with member.surviving_locks():
            con = member.target.open(member.program, member.database)
    return con


def _make(member: Member, con: sqlite3.Connection, call: Call) -> None:
    perform = partial(member.target.perform, member.program, con, call.real(), member.reach)
    member.call(call.operation, call.arguments, perform)


# Producers, and the operator


def _produce(prefix: str, gap_s: float, member: Member) -> None:
    """Offer each job until a call has returned, also after a crash. At each tick, all producers offer the same job."""
    tick = member.history.elapsed_ms() // TICK_MS
    with closing(_open(member)) as con:
        while member.works_in(Phase.RUNNING):
            with member.surviving_locks():
                if tick < member.history.elapsed_ms() // TICK_MS:
                    tick = member.history.elapsed_ms() // TICK_MS
                    _offer(member, con, f"tick{tick}")
                _offer(member, con, f"{prefix}{member.slot.progress}")
                member.slot.progress += 1
            until_tick_s = (TICK_MS - member.history.elapsed_ms() % TICK_MS) / 1000
            time.sleep(min(until_tick_s, member.random.uniform(0, 2 * gap_s)))


def _offer(member: Member, con: sqlite3.Connection, job_id: str) -> None:
    random = member.random
    qty = zlib.crc32(job_id.encode()) % 999 + 1  # the same in each process
    if random.random() < 0.1:
        qty += 1  # a conflict, if the job is known
    ttl_ms = random.choices([60_000, LEASE_MS // 2], weights=[9, 1])[0]  # so some jobs miss their deadline
    member.log("offer", id=job_id)
    _make(member, con, Call("enqueue", job_id, qty, member.now_ms(), ttl_ms, random.choice([1, 3, 3, 3])))


def _redrive(member: Member) -> None:
    """Redrive the dead jobs. The operator looks at each job only until it is done, so a long run does not slow it."""
    oldest = 0
    with closing(_open(member)) as con, closing(CONNECT(member.database, timeout=1)) as reader:
        while member.works_in(Phase.RUNNING):
            with member.surviving_locks():
                query = "SELECT seq, id, status FROM jobs WHERE seq >= ? AND status != 'done' ORDER BY seq"
                jobs = reader.execute(query, [oldest]).fetchall()
                oldest = jobs[0][0] if jobs else oldest
                for job_id in [job_id for _, job_id, status in jobs if status == "dead"]:
                    _make(member, con, Call("redrive", job_id, member.now_ms(), 60_000, "fleet"))
            member.rest(0.25)


# Workers


def _work(port: int, member: Member, *, keeps_its_connection: bool) -> None:
    """Call ``run_once`` on one connection, or ``run_file``, over and over."""
    worker = member.program
    for name in ("claim", "finish"):
        setattr(worker, name, _with_hooks(getattr(worker, name), len(OPERATIONS[name].arguments), member))
    run = partial(worker.run_file, str(member.database))
    if keeps_its_connection:
        hooks = {"fault": member.reach} if OPERATIONS["run_once"].hooks else {}
        run = partial(worker.run_once, _open(member), **hooks)
    while member.works_in(Phase.RUNNING, Phase.DRAINING):
        result = None
        with member.surviving_locks():
            delivery = _Delivery(member, port)
            result = run(member.name, delivery.clock, delivery.send, delivery.jitter, LEASE_MS)
            member.log("return", result=result)
        if result is None:
            member.rest(POLL_S)


def _with_hooks(function: Callable[..., object], arguments: int, member: Member) -> Callable[..., object]:
    """``run_once`` passes no ``fault`` to its two transactions, so give them one."""

    @wraps(function)
    def with_hooks(con: object, *values: object, **keywords: object) -> object:
        if len(values) <= arguments and keywords.get("fault") is None:
            keywords["fault"] = member.reach
        return function(con, *values, **keywords)

    return with_hooks


class _Delivery:
    """The callbacks of one run. They log it as two calls: a claim that ends at ``send``, and a finish after that."""

    def __init__(self, member: Member, port: int) -> None:
        self._member = member
        self._port = port
        self._now_ms: int | None = None
        self.jitter = round(member.random.random(), 2)

    def clock(self) -> int:
        if self._now_ms is None:
            self._now_ms = self._member.now_ms()
            self._member.invoke("claim", self._member.name, self._now_ms, LEASE_MS)
        return self._now_ms

    def send(self, event: dict[str, Any]) -> bool:
        member = self._member
        member.log("return", result=event)
        response = _post(self._port, event)
        member.reach(AFTER_SEND)
        self._now_ms = max(self.clock(), member.now_ms())  # a skew may have ended, but run_once refuses to go back
        member.invoke("finish", response, self._now_ms, self.jitter)
        if isinstance(response, str):
            raise getattr(member.program, response)
        return response


def _post(port: int, event: dict[str, Any]) -> bool | str:
    """Return True, or the name of the error that ``send`` must raise."""
    try:
        with closing(http.client.HTTPConnection(HOST, port, timeout=2 * LEASE_MS / 1000)) as connection:
            connection.request("POST", "/", json.dumps(event))
            status = connection.getresponse().status
    except OSError, http.client.HTTPException:
        return "Retryable"
    return True if status == HTTPStatus.NO_CONTENT else "Permanent"


# The service


class _Service(ThreadingTCPServer):
    """Applies each job once. As in the exercise, it knows a job by its id and its quantity."""

    daemon_threads = True
    request_queue_size = 128  # room for a connection from each worker; the default is 5
    member: Member

    def __init__(self) -> None:
        super().__init__((HOST, 0), _Handler)
        self._applied: set[str] = set()
        self._lock = threading.Lock()

    def serve(self, member: Member) -> None:
        self.member = member
        self.timeout = 0.2
        while member.works_in(*Phase):
            self.handle_request()

    def apply(self, job_id: object, qty: object) -> None:
        with self._lock:
            key = repr((job_id, qty))
            self.member.log("duplicate" if key in self._applied else "effect", id=job_id, qty=qty)
            self._applied.add(key)

    def handle_error(self, *_request: object) -> None:
        """A worker has died, or has given up, during its request."""


class _Handler(BaseHTTPRequestHandler):
    server: _Service  # type: ignore[mutable-override]  # only a _Service uses this handler

    def do_POST(self) -> None:
        member = self.server.member
        event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        member.rest(SERVICE_TIME_S)
        if member.shared.is_down:
            return
        is_rejected = member.random.random() < 0.02  # so the operator has jobs to redrive even without faults
        if not is_rejected:
            self.server.apply(event.get("id"), event.get("qty"))
        time.sleep(member.shared.delay_s)
        self.send_response_only(HTTPStatus.UNPROCESSABLE_CONTENT if is_rejected else HTTPStatus.NO_CONTENT)
        self.end_headers()


# The rows


class _RecentRows:
    """Reads the jobs that a call may have changed since the last audit: those that were open, new or redriven."""

    def __init__(self) -> None:
        self._open: list[int] = []
        self._last_job = 0
        self._last_redrive = 0
        self._redrives = 0

    def __call__(self, con: sqlite3.Connection) -> dict[str, Any]:
        redrives = con.execute("SELECT * FROM redrives WHERE seq > ? ORDER BY seq", [self._last_redrive]).fetchall()
        query = """SELECT * FROM jobs WHERE seq IN (
            SELECT value FROM json_each(:open) UNION SELECT seq FROM jobs WHERE seq > :last
            UNION SELECT seq FROM jobs WHERE id IN (SELECT value FROM json_each(:redriven))) ORDER BY seq"""
        redriven = json.dumps([job_id for _, job_id, *_ in redrives])
        jobs = con.execute(
            query, {"open": json.dumps(self._open), "last": self._last_job, "redriven": redriven}
        ).fetchall()
        self._open = [seq for seq, _id, _qty, status, *_ in jobs if status in ("pending", "leased")]
        self._last_job = max([self._last_job, *(job[0] for job in jobs)])
        self._last_redrive = max([self._last_redrive, *(seq for seq, *_ in redrives)])
        earlier = self._redrives
        self._redrives += len(redrives)
        return {"jobs": jobs, "redrives": redrives, "earlier_redrives": earlier}


def _all_rows(con: sqlite3.Connection) -> dict[str, Any]:
    return {
        "jobs": con.execute("SELECT * FROM jobs ORDER BY seq").fetchall(),
        "redrives": con.execute("SELECT * FROM redrives ORDER BY seq").fetchall(),
    }


def _backlog(_fleet: Fleet, con: sqlite3.Connection) -> int:
    return int(con.execute(f"SELECT count(*) FROM jobs WHERE {OPEN}").fetchone()[0])  # noqa: S608 - a constant


QUEUE = System("jobs", _roles, _backlog, _all_rows, QueueReplay)
