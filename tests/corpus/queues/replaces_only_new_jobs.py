# /// expect
# ["guarantees[one-holder]"]
# guarantee = "one-holder"
# function = "put"
#
# ["guarantees[ack-is-final]"]
# guarantee = "ack-is-final"
# function = "put"
#
# ["guarantees[stale-extend]"]
# guarantee = "stale-extend"
# function = "put"
#
# ["guarantees[ack-is-final 2]"]
# guarantee = "ack-is-final"
# function = "put"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import ReplacesOnlyNewJobs

MODEL = QueueGuarantees()

def open(path): return ReplacesOnlyNewJobs(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
def replace(queue, job): return queue.replace(job)
