"""By default, only a put must survive a power loss."""

# /// expect
# ["power_cut[1]"]
# effort = 0.1
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import SyncsOnlyItsPuts

MODEL = QueueGuarantees()

def open(path): return SyncsOnlyItsPuts(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
