# /// expect
# ["guarantees[ack-is-final]"]
# guarantee = "ack-is-final"
# function = "nack"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import StaleNackRevivesARejectedJob

MODEL = QueueGuarantees()

def open(path): return StaleNackRevivesARejectedJob(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
def reject(queue, ticket): return queue.reject(ticket)
