# /// expect
# search_effort = 0.01
#
# ["guarantees[crash attempts]"]
# guarantee = "as-stated"
# function = "sweep"
# message = "as-stated: attempts is 3, but a job whose workers die gets 4 attempts"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import SweepGrantsOneMore

MODEL = QueueGuarantees(attempts=3)

def open(path): return SweepGrantsOneMore(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
