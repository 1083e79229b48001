"""A queue without leases passes if it is alone."""

# /// expect
# measured = "no lease, a restart ends each claim, a backoff of 5 s, 3 attempts"
# untried = { stale-nack = "no job is taken away from a worker that is alive" }
#
# [guarantees]
#
# [kill]
# effort = 0.2
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import RecoversInOpen

MODEL = QueueGuarantees()

def open(path): return RecoversInOpen(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)

ALONE = True
