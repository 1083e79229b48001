"""A killed cancel may have ended the lease and no more."""

# /// expect
# ["kill[cancel]"]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import CancelsInTwoSteps

MODEL = QueueGuarantees()

def open(path): return CancelsInTwoSteps(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
def cancel(queue, job): return queue.cancel(job)
