# /// expect
# search_effort = 0.1
# measured = "a lease of 60 s, a backoff of 5 s, 3 attempts"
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
from tests.corpus.libraries.leased import RecoversOrphansSlowly

MODEL = QueueGuarantees()

def open(path): return RecoversOrphansSlowly(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
