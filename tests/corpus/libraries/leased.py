"""Lease queues for ``QueueGuarantees``: an ordinary one, other correct designs, and some with one mistake."""

import os
import queue
import sqlite3
import time
import uuid
from dataclasses import dataclass
from pathlib import Path


@dataclass
class Job:
    id: int
    name: str
    token: int


class Ordinary:
    lease_s = extension_s = 60
    delay_s = 0
    id_column = "id INTEGER PRIMARY KEY AUTOINCREMENT"
    held = "id = :id AND status = 'running' AND token = :token"
    ack_if = nack_if = extend_if = held
    due = "status = 'queued' AND due <= :now"
    order = "id"
    expired = "status = 'running' AND until < :now"
    requeued = after_expiry = "CASE WHEN attempts >= 3 THEN 'dead' ELSE 'queued' END"

    def __init__(self, path):
        self.worker = uuid.uuid4().hex
        self.db = sqlite3.connect(path, isolation_level=None)
        self.db.execute("PRAGMA synchronous = EXTRA")
        columns = "name, status DEFAULT 'queued', attempts DEFAULT 0, token DEFAULT 0, worker, born, due, began, until"
        self.db.execute(f"CREATE TABLE IF NOT EXISTS jobs ({self.id_column}, {columns})")

    def close(self):
        self.db.close()

    def run(self, sql, job=None, **values):
        return self.db.execute(sql, {"now": time.time(), "worker": self.worker, **(vars(job) if job else {}), **values})

    def put(self, name):
        sql = f"INSERT INTO jobs (name, born, due) VALUES (:name, :now, :now + {self.delay_s})"
        return self.run(sql, name=name).lastrowid

    def claim(self):
        return self.take(f"(SELECT id FROM jobs WHERE {self.due} ORDER BY {self.order} LIMIT 1)")

    def take(self, job_id):
        changes = f"attempts = attempts + 1, token = token + 1, began = :now, until = :now + {self.lease_s}"
        sql = f"UPDATE jobs SET status = 'running', worker = :worker, {changes} WHERE id = {job_id}"
        rows = self.run(f"{sql} RETURNING id, name, token").fetchall()
        return Job(*rows[0]) if rows else None

    def ack(self, job):
        return self.run(f"UPDATE jobs SET status = 'done' WHERE {self.ack_if}", job).rowcount

    def nack(self, job):
        sql = f"UPDATE jobs SET status = {self.requeued}, due = :now + 5 * attempts WHERE {self.nack_if}"
        return self.run(sql, job).rowcount

    def extend(self, job):
        return self.run(f"UPDATE jobs SET until = :now + {self.extension_s} WHERE {self.extend_if}", job).rowcount

    def sweep(self):
        return self.run(f"UPDATE jobs SET status = {self.after_expiry} WHERE {self.expired}").rowcount


# Other correct designs


class AcceptsLateAcks(Ordinary):
    ack_if = "id = :id"


class Silent(Ordinary):
    def ack(self, job):
        super().ack(job)

    def nack(self, job):
        super().nack(job)

    def extend(self, job):
        super().extend(job)


class Raises(Ordinary):
    def claim(self):
        if job := super().claim():
            return job
        raise queue.Empty

    def ack(self, job):
        if not super().ack(job):
            raise LookupError(job.id)

    def nack(self, job):
        if not super().nack(job):
            raise LookupError(job.id)


class ChangesTickets(Ordinary):
    def extend(self, job):
        sql = f"UPDATE jobs SET until = :now + 60, token = token + 1 WHERE {self.held}"
        is_held = self.run(sql, job).rowcount == 1
        job.token += 1 if is_held else -100
        return is_held


class FencesByWorker(Ordinary):
    ack_if = nack_if = extend_if = "id = :id AND status = 'running' AND worker = :worker"


class RunsOneJobAtATime(Ordinary):
    due = f"{Ordinary.due} AND NOT EXISTS (SELECT 1 FROM jobs WHERE status = 'running')"
    order = "id DESC"


class ExtendsByLess(Ordinary):
    extension_s = 10


class DelaysNewJobs(Ordinary):
    delay_s = 3


class TellsWhetherItRetries(Ordinary):
    def nack(self, job):
        return super().nack(job) and job.token < 3


class Expires(Ordinary):
    lease_s = extension_s = 5
    due = f"{Ordinary.due} AND :now < born + 600"


class WaitsForAJob(Ordinary):
    def claim(self):
        deadline = time.monotonic() + 40
        while not (job := super().claim()) and time.monotonic() < deadline:
            time.sleep(20)
        return job


class SleepsAfterAClaim(Ordinary):
    def claim(self):
        job = super().claim()
        time.sleep(5)
        return job


class SweepsOneJobAtATime(Ordinary):
    expired = f"id = (SELECT min(id) FROM jobs WHERE {Ordinary.expired})"


class SweepsAfterAGracePeriod(Ordinary):
    expired = "status = 'running' AND until + 60 < :now"
    extend_if = f"{Ordinary.held} AND :now <= until"


class TakesOneJobPerHandle(Ordinary):
    """Like a consumer with a prefetch of one."""

    is_busy = False

    def claim(self):
        job = None if self.is_busy else super().claim()
        self.is_busy |= job is not None
        return job

    def ack(self, job):
        self.is_busy = False
        return super().ack(job)

    def nack(self, job):
        self.is_busy = False
        return super().nack(job)


class LateAckWorksAndRaises(AcceptsLateAcks):
    def ack(self, job):
        is_held = self.run(f"SELECT 1 FROM jobs WHERE {self.held}", job).fetchall()
        super().ack(job)
        if not is_held:
            raise LookupError(job.id)


class CountsInItsTickets(Ordinary):
    """A ticket has a connection, so it cannot be copied, and each nack changes it."""

    def claim(self):
        if job := super().claim():
            job.db = self.db
            job.left = 4 - job.token
        return job

    def nack(self, job):
        job.left -= 1
        sql = f"UPDATE jobs SET status = iif(:left > 0, 'queued', 'dead'), due = :now + 5 WHERE {self.held}"
        return job.db.execute(sql, {"now": time.time(), "id": job.id, "token": job.token, "left": job.left}).rowcount


class RecoversOrphansSlowly(Ordinary):
    """A claim takes two steps. One sweep marks the job of a killed one, and another within the hour puts it back."""

    def claim(self):
        moving = "UPDATE jobs SET status = 'moving', began = :now, until = NULL, worker = :worker"
        first = f"(SELECT id FROM jobs WHERE {self.due} ORDER BY id LIMIT 1)"
        rows = self.run(f"{moving} WHERE id = {first} RETURNING id").fetchall()
        return self.take(f"{rows[0][0]} AND status = 'moving' AND worker = :worker") if rows else None

    def sweep(self):
        self.run("UPDATE jobs SET until = NULL WHERE status = 'moving' AND until + 3600 < :now")
        self.run("UPDATE jobs SET status = 'queued' WHERE status = 'moving' AND until + 200 < :now")
        self.run("UPDATE jobs SET until = :now WHERE status = 'moving' AND until IS NULL AND began + 60 < :now")
        super().sweep()


class SweepsInClaim(Ordinary):
    sweep = None

    def claim(self):
        job = super().claim()
        Ordinary.sweep(self)
        return job


class SweepsOncePerMinute(Ordinary):
    """Its handle remembers a time, so it is misled if the clock is put back for the next trial."""

    next_sweep = 0

    def sweep(self):
        if time.time() >= self.next_sweep:
            self.next_sweep = time.time() + 60
            super().sweep()


class SyncsOnlyItsPuts(Ordinary):
    def __init__(self, path):
        super().__init__(path)
        self.run("PRAGMA journal_mode = WAL")
        self.run("PRAGMA synchronous = NORMAL")

    def put(self, name):
        self.run("PRAGMA synchronous = FULL")
        super().put(name)
        self.run("PRAGMA synchronous = NORMAL")


class SweepsInOpen(Ordinary):
    sweep = None

    def __init__(self, path):
        super().__init__(path)
        Ordinary.sweep(self)


class RecoversInOpen(SweepsInOpen):
    """It is correct only if one process uses it at a time."""

    extend = None
    expired = "status = 'running'"


class Maildir:
    """The name of a file says who holds its job, and until when."""

    def __init__(self, path):
        self.directory = Path(path)
        self.directory.mkdir(exist_ok=True)

    def put(self, name):
        (self.directory / f"{name}.{self.new_id()}.0").touch()

    def new_id(self):
        return uuid.uuid4().int

    def claim(self):
        for file in sorted(os.listdir(self.directory)):
            name, job_id, until = file.split(".")
            job = Job(int(job_id), name, token=int(time.time()) + 30)
            if int(until) <= time.time() and self.rename(file, f"{name}.{job.id}.{job.token}"):
                return job
        return None

    def ack(self, job):
        (self.directory / f"{job.name}.{job.id}.{job.token}").unlink()

    def rename(self, old, new):
        try:
            (self.directory / old).rename(self.directory / new)
        except FileNotFoundError:
            return False
        return True


# Mistakes that need no fault


class EqualJobsShareAFile(Maildir):
    def new_id(self):
        return 0


class NackChecksOnlyTheStatus(Ordinary):
    nack_if = "id = :id AND status = 'running'"


class NackChecksOnlyTheId(Ordinary):
    nack_if = "id = :id"


class ExtendChecksOnlyTheStatus(Ordinary):
    extend_if = "id = :id AND status = 'running'"


class HasNoFence(Ordinary):
    ack_if = nack_if = extend_if = "id = :id AND status = 'running'"


class SweepRevives(Ordinary):
    expired = "status IN ('running', 'done') AND until < :now"


class SweepIgnoresExtensions(Ordinary):
    expired = "status = 'running' AND began + 60 < :now"


class SweepTakesLiveLeases(Ordinary):
    extend = nack = None
    expired = "status = 'running'"


class RetriesCrashesForever(Ordinary):
    after_expiry = "'queued'"


class NeverRecovers(Ordinary):
    sweep = None


class NackDropsTheJob(Ordinary):
    requeued = "'dead'"


class GivesOneAttempt(NackDropsTheJob):
    after_expiry = NackDropsTheJob.requeued


class ReusesIds(Ordinary):
    id_column = "id INTEGER PRIMARY KEY"
    extend = nack = None

    def ack(self, job):
        return self.run("DELETE FROM jobs WHERE id = :id", job).rowcount


class SweepBuriesTheLastAttempt(Ordinary):
    expired = "status = 'running' AND (until < :now OR attempts >= 3)"


class SweepReleasesAllIfOneHasExpired(Ordinary):
    expired = f"status = 'running' AND EXISTS (SELECT 1 FROM jobs WHERE {Ordinary.expired})"


class InheritsTheEarliestEnd(Ordinary):
    lease_s = "coalesce((SELECT min(until) - :now FROM jobs WHERE status = 'running' AND until > :now), 60)"


class DeadJobBlocks(Ordinary):
    requeued = after_expiry = "'queued'"
    due = f"attempts < 3 AND id = (SELECT min(id) FROM jobs WHERE {Ordinary.due})"


class ClaimTakesAll(Ordinary):
    def claim(self):
        return self.take(f"id AND {self.due}")


class LeaseCountsFromThePut(Ordinary):
    lease_s = "60 - iif(attempts, 0, :now - born)"


class NackReleasesAll(Ordinary):
    nack_if = f"status = 'running' AND EXISTS (SELECT 1 FROM jobs WHERE {Ordinary.held})"


class NackEndsAllLeases(Ordinary):
    def nack(self, job):
        is_accepted = super().nack(job)
        self.run(f"UPDATE jobs SET until = :now WHERE {is_accepted} AND status = 'running'")
        return is_accepted


class NackRevivesItsOwnJob(Ordinary):
    """As in ``try: ack() finally: nack()``."""

    nack_if = "id = :id AND token = :token AND status != 'dead'"


class ExtendsAll(Ordinary):
    extend_if = f"status = 'running' AND EXISTS (SELECT 1 FROM jobs WHERE {Ordinary.held})"


class ExtendsInMilliseconds(Ordinary):
    extension_s = "60 + 999 * :now"


class SilentAndExtendHasNoFence(Silent, ExtendChecksOnlyTheStatus):
    pass


class PurgesWaitingJobs(Ordinary):
    def sweep(self):
        super().sweep()
        self.run("DELETE FROM jobs WHERE born + 3600 < :now")


class SweepGrantsOneMore(Ordinary):
    after_expiry = "CASE WHEN attempts > 3 THEN 'dead' ELSE 'queued' END"


# Mistakes that need a race or a fault


class DoesNotSync(Ordinary):
    def __init__(self, path):
        super().__init__(path)
        self.run("PRAGMA synchronous = FULL")  # the default, which does not sync the deletion of the journal


class ClaimsInTwoSteps(Ordinary):
    def claim(self):
        rows = self.run(f"SELECT id FROM jobs WHERE {self.due}").fetchall()
        return self.take(rows[0][0]) if rows else None


class SweepsInTwoSteps(Ordinary):
    def sweep(self):
        for (job_id,) in self.run(f"SELECT id FROM jobs WHERE {self.expired}").fetchall():
            self.run(f"UPDATE jobs SET status = {self.after_expiry} WHERE id = {job_id} AND status = 'running'")


class ChecksThenNacks(Ordinary):
    nack_if = "id = :id AND status = 'running'"

    def nack(self, job):
        return self.run(f"SELECT 1 FROM jobs WHERE {self.held}", job).fetchall() and super().nack(job)


class FencesByWorkerButChecksThenNacks(ChecksThenNacks):
    held = ack_if = extend_if = FencesByWorker.ack_if


class FencesByWorkerAndParksInNack(FencesByWorker):
    def nack(self, job):
        if not self.run(f"UPDATE jobs SET status = 'moving' WHERE {self.nack_if}", job).rowcount:
            return False
        return self.run(f"UPDATE jobs SET status = {self.requeued}, due = :now WHERE id = :id", job).rowcount


class BuriesInTwoSteps(Ordinary):
    """Only the last attempt takes a second statement, and a kill before that grants another."""

    requeued = "'queued'"

    def nack(self, job):
        is_accepted = super().nack(job)
        if is_accepted and job.token >= 3:
            self.run("UPDATE jobs SET status = 'dead' WHERE id = :id AND status = 'queued'", job)
        return is_accepted


class RevivesInSequenceAndInARace(NackRevivesItsOwnJob):
    def sweep(self):
        for (job_id,) in self.run(f"SELECT id FROM jobs WHERE {self.expired}").fetchall():
            sql = f"UPDATE jobs SET status = {self.after_expiry} WHERE id = {job_id} AND until < :now"
            self.run(sql)


class SweepParksJobs(Ordinary):
    def sweep(self):
        for (job_id,) in self.run(f"UPDATE jobs SET status = 'moving' WHERE {self.expired} RETURNING id").fetchall():
            self.run(f"UPDATE jobs SET status = {self.after_expiry} WHERE id = {job_id}")


class SweepParksJobsAndHasNoFence(SweepParksJobs, HasNoFence):
    pass


class ClaimsInTwoStepsAndRaises(Ordinary):
    """The first race that goes wrong raises an exception. A later one gives the job two holders."""

    def claim(self):
        rows = self.run(f"SELECT id FROM jobs WHERE {self.due}").fetchall()
        if rows and not self.run(f"SELECT id FROM jobs WHERE {self.due}").fetchall():
            raise LookupError(rows)
        return self.take(rows[0][0]) if rows else None
