# /// expect
# search_effort = 0.01
#
# ["guarantees[stale-nack]"]
# guarantee = "stale-nack"
# function = "nack"
#
# ["guarantees[stale-nack 2]"]
# guarantee = "stale-nack"
# function = "snooze"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import NoReleaseHasAFence

MODEL = QueueGuarantees()

def open(path): return NoReleaseHasAFence(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
def snooze(queue, ticket): return queue.snooze(ticket)
