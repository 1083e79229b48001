"""Lease queues with further calls: a cancel, delays, unique jobs, settings, and more ways to use a ticket."""

from tests.corpus.libraries.leased import Job, Ordinary


class Featured(Ordinary):
    reject_if = snooze_if = touch_if = Ordinary.held
    cancel_if = "name = :name AND status = 'queued'"
    running = "status = 'running'"
    order = "iif(attempts = 0, worker, 0) DESC, id"  # the name of a worker is random

    def __init__(self, path, limit=0):
        super().__init__(path)
        self.due += f" AND ({limit} = 0 OR (SELECT count(*) FROM jobs WHERE {self.running}) < {limit})"

    def put(self, name, delay_s=0, priority=0):
        """Until a job is claimed, its priority is in the column of its worker."""
        sql = "INSERT INTO jobs (name, due, worker) VALUES (:name, :now + :delay_s, :priority)"
        self.run(sql, name=name, delay_s=delay_s, priority=priority)

    def cancel(self, name):
        return self.run(f"UPDATE jobs SET status = 'cancelled' WHERE {self.cancel_if}", name=name).rowcount

    def reject(self, job):
        return self.run(f"UPDATE jobs SET status = 'dead' WHERE {self.reject_if}", job).rowcount

    def bury(self, job):
        """Return whether the job will be tried again."""
        self.reject(job)
        return False

    def snooze(self, job):
        changes = "status = 'queued', attempts = attempts - 1, due = :now + 500"
        return self.run(f"UPDATE jobs SET {changes} WHERE {self.snooze_if}", job).rowcount

    def touch(self, job):
        return self.run(f"UPDATE jobs SET until = :now + 600 WHERE {self.touch_if}", job).rowcount

    def retries(self, job):
        return self.run("SELECT attempts - 1 FROM jobs WHERE id = :id", job).fetchone()[0]


# Other correct designs


class CancelsRunningJobs(Featured):
    cancel_if = "name = :name AND status IN ('queued', 'running')"


class CancelsInTwoSteps(Featured):
    def cancel(self, name):
        self.run("UPDATE jobs SET status = 'stopping', until = 0 WHERE name = :name AND status = 'running'", name=name)
        sql = "UPDATE jobs SET status = 'cancelled' WHERE name = :name AND status IN ('queued', 'stopping')"
        return self.run(sql, name=name).rowcount

    def sweep(self):
        self.run(f"UPDATE jobs SET status = {self.after_expiry} WHERE status = 'stopping' OR {self.expired}")


class RetriesDeadLetters(Featured):
    nack_if = "id = :id AND token = :token AND (status = 'running' OR status = 'dead' AND attempts < 3)"


class UniqueWhileWaiting(Featured):
    equal = "SELECT 1 FROM jobs WHERE name = :name AND status = 'queued'"

    def put(self, name, delay_s=0):
        sql = f"INSERT INTO jobs (name, due) SELECT :name, :now + :delay_s WHERE NOT EXISTS ({self.equal})"
        return self.run(sql, name=name, delay_s=delay_s).rowcount


class UniqueForever(UniqueWhileWaiting):
    equal = "SELECT 1 FROM jobs WHERE name = :name"

    def put(self, name):
        if not super().put(name):
            raise LookupError(name)


# Mistakes that need no fault


class RejectHasNoFence(Featured):
    reject_if = "id = :id AND status = 'running'"


class RetriesWhatAStaleTicketHasRejected(RejectHasNoFence, RetriesDeadLetters):
    extend = None


class NoReleaseHasAFence(Featured):
    nack_if = snooze_if = "id = :id AND status = 'running'"


class StaleNackRevivesARejectedJob(Featured):
    nack_if = f"({Featured.held} OR id = :id AND status = 'dead' AND attempts < 3)"


class StaleNackRevivesTheOnlyJob(Featured):
    """The search must finish a single job before its last attempt. It cannot make up for that with a pair."""

    is_alone = "(SELECT count(*) FROM jobs) = 1"
    nack_if = f"({Featured.held} OR status = 'dead' AND attempts < 3 AND token > :token AND {is_alone})"


class TouchHasNoFence(Featured):
    touch_if = "id = :id AND status = 'running'"


class SweepRevivesCancelledJobs(CancelsRunningJobs):
    expired = "status IN ('running', 'cancelled') AND until < :now"


class NackRevivesCancelledJobs(CancelsRunningJobs):
    nack_if = "id = :id AND token = :token AND status IN ('running', 'cancelled')"


class RefusedCancelDropsARetry(Featured):
    def cancel(self, name):
        is_new = self.run("SELECT 1 FROM jobs WHERE name = :name AND attempts = 0", name=name).fetchall()
        return super().cancel(name) and bool(is_new)


class RemembersARefusedCancel(Featured):
    due = f"{Featured.due} AND name NOT IN (SELECT name FROM jobs WHERE status = 'revoked')"

    def cancel(self, name):
        unknown = "NOT EXISTS (SELECT 1 FROM jobs WHERE name = :name)"
        self.run(f"INSERT INTO jobs (name, status) SELECT :name, 'revoked' WHERE {unknown}", name=name)
        return super().cancel(name)


class HalvesDelays(Featured):
    factor = 0.5

    def put(self, name, delay_s):
        super().put(name, self.factor * delay_s)


class DelaysByMinutes(HalvesDelays):
    factor = 60


class DelaysForever(HalvesDelays):
    factor = 10**6


class UrgentJobIgnoresItsDelay(Featured):
    def put(self, name, delay_s, priority):
        super().put(name, 0 if priority else delay_s, priority)


class NackWakesAll(Featured):
    def nack(self, job):
        self.run("UPDATE jobs SET due = 0 WHERE status = 'queued'")
        return super().nack(job)


class AcksByName(Featured):
    ack_if = f"name = :name AND EXISTS (SELECT 1 FROM jobs WHERE {Featured.held})"


class KnowsAJobByItsName(Featured):
    nack = extend = None
    ack_if = "name = :name"

    def claim(self):
        return (job := super().claim()) and Job(0, job.name, 0)


class PutRestartsAnEqualJob(Featured):
    def put(self, name):
        sql = "UPDATE jobs SET status = 'queued' WHERE name = :name AND status != 'done'"
        if not self.run(sql, name=name).rowcount:
            super().put(name)


class SweepClashesWithAnEqualJob(UniqueWhileWaiting):
    """An index keeps the waiting jobs unique. A drain that first takes the waiting job hides the clash."""

    extend = None

    def __init__(self, path):
        super().__init__(path)
        self.run("CREATE UNIQUE INDEX IF NOT EXISTS waiting ON jobs (name) WHERE status = 'queued'")

    def nack(self, job):
        return self.run(f"UPDATE OR REPLACE jobs SET status = {self.requeued} WHERE {self.held}", job).rowcount


class LimitCountsDeadJobs(Featured):
    running = "status IN ('running', 'dead')"


class UrgentJobEndsOthers(Featured):
    """Only a job with the usual priority suffers, and only if an urgent one follows."""

    def put(self, name, priority):
        super().put(name, priority=priority)
        self.run("DELETE FROM jobs WHERE status = 'queued' AND worker < :priority", priority=priority)


# Mistakes that need a race or a fault


class ChecksThenRejects(RejectHasNoFence):
    def reject(self, job):
        return self.run(f"SELECT 1 FROM jobs WHERE {self.held}", job).fetchall() and super().reject(job)


class ChecksThenCancels(CancelsRunningJobs):
    def cancel(self, name):
        return self.run(f"SELECT 1 FROM jobs WHERE {Featured.cancel_if}", name=name).fetchall() and super().cancel(name)


class NackRevivesACancelledJobForAMoment(CancelsRunningJobs):
    def nack(self, job):
        if self.run("UPDATE jobs SET status = 'queued' WHERE id = :id AND status = 'cancelled'", job).rowcount:
            self.run("UPDATE jobs SET status = 'cancelled' WHERE id = :id", job)
        return super().nack(job)


class ChecksThenPuts(Featured):
    def put(self, name):
        if not self.run(UniqueWhileWaiting.equal, name=name).fetchall():
            super().put(name)


class DelaysInASecondStep(Featured):
    def put(self, name, delay_s):
        sql = "INSERT INTO jobs (name, due) VALUES (:name, :now)"
        job_id = self.run(sql, name=name).lastrowid
        self.run(f"UPDATE jobs SET due = due + {delay_s} WHERE id = {job_id}")


# Further functions with a job


class Changes(Featured):
    waiting = "name = :name AND status = 'queued'"

    def move(self, name, condition, changes):
        return self.run(f"UPDATE jobs SET {changes} WHERE {condition}", name=name).rowcount

    def run_now(self, name):
        return self.move(name, self.waiting, "due = :now")

    def postpone(self, name):
        return self.move(name, self.waiting, "due = :now + 3600")

    def pause(self, name):
        return self.move(name, self.waiting, "status = 'paused'")

    def resume(self, name):
        return self.move(name, "name = :name AND status = 'paused'", "status = 'queued'")

    def redrive(self, name):
        return self.move(name, "name = :name AND status = 'dead'", "status = 'queued', attempts = 0")

    def upsert(self, name):
        is_missing = f"NOT EXISTS (SELECT 1 FROM jobs WHERE {self.waiting})"
        self.run(f"INSERT INTO jobs (name, due) SELECT :name, :now WHERE {is_missing}", name=name)


class RunsARunningJobNow(Changes):
    def run_now(self, name):
        return self.move(name, "name = :name AND status IN ('queued', 'running')", "status = 'queued', due = :now")

    ack_if = "id = :id AND token = :token"


class ReplacesOnlyNewJobs(Changes):
    def replace(self, name):
        with self.db:
            self.run("BEGIN IMMEDIATE")
            if self.run(f"SELECT 1 FROM jobs WHERE {self.waiting}", name=name).fetchall():
                self.run(f"DELETE FROM jobs WHERE {self.waiting} AND attempts = 0", name=name)
                self.put(name)


class ReplacesInTwoSteps(Changes):
    def replace(self, name):
        if self.run(f"DELETE FROM jobs WHERE {self.waiting}", name=name).rowcount:
            self.put(name)


class ChecksThenRunsNow(Changes):
    def run_now(self, name):
        if self.run(f"SELECT 1 FROM jobs WHERE {self.waiting}", name=name).fetchall():
            self.move(name, "name = :name", "status = 'queued', due = :now")


# Jobs that keep others back


class Serial(Featured):
    is_free = "NOT EXISTS (SELECT 1 FROM jobs WHERE status = 'running')"
    due = f"{Featured.due} AND {is_free}"


class ChecksThenStarts(Serial):
    due = Featured.due

    def claim(self):
        return super().claim() if self.run(f"SELECT {self.is_free}").fetchone()[0] else None
