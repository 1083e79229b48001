"""A stale worker finds the lease of its successor unexpired."""

# /// expect
# ["held_up[the start of job a #1]"]
# ///

import sys, time
from fencepost import did, worker as queue

LEASE_S = 1

def now(): return time.time_ns() // 1_000_000
def make(): queue.open_queue("queue.db").close()
def put(job): queue.enqueue(queue.open_queue("queue.db"), {"id": job, "qty": 1}, now(), 60_000)
def send(event): did(event["id"]); return True

def worker():
    while True:
        if not queue.run_file("queue.db", "w", now, send, 0.5):
            time.sleep(0.05)

if stale_writes := sys.modules.get("fencepost.gate.workers.stale_writes"):
    def _wake_late(*arguments, wake_until=stale_writes.wake_until):  # as on a busy machine
        time.sleep(1.5)
        return wake_until(*arguments)
    stale_writes.wake_until = _wake_late
