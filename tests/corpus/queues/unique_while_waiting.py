# /// expect
# search_effort = 0.01
# measured = "a lease of 60 s, a backoff of 5 s, 3 attempts, an equal job is dropped until the first starts"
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
from tests.corpus.libraries.featured import UniqueWhileWaiting

MODEL = QueueGuarantees()

def open(path): return UniqueWhileWaiting(path)
def put(queue, job, delay_s=(0, 300)): queue.put(job, delay_s)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
