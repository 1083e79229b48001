# /// expect
# search_effort = 0.1
# measured = "a lease of 5 s, a backoff of 5 s, 3 attempts, a job expires after 600 s"
#
# [guarantees]
#
# [interleave]
# effort = 0.2
#
# [kill]
# effort = 0.2
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import Expires

MODEL = QueueGuarantees(expires_s=600)

def open(path): return Expires(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
