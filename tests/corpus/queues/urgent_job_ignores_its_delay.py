"""Two values are tried together."""

# /// expect
# search_effort = 0.01
#
# ["guarantees[not-early, delay_s=300, priority=9]"]
# guarantee = "not-early"
# function = "put"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import UrgentJobIgnoresItsDelay

MODEL = QueueGuarantees()

def open(path): return UrgentJobIgnoresItsDelay(path)
def put(queue, job, delay_s=(0, 300), priority=(0, 9)): queue.put(job, delay_s, priority)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
