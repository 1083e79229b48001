# /// expect
# search_effort = 0.01
#
# ["guarantees[crash attempts]"]
# guarantee = "as-stated"
# function = "sweep"
# message = "as-stated: attempts is 1, but a job whose workers die gets 3 attempts"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import NackDropsTheJob

MODEL = QueueGuarantees(attempts=1)

def open(path): return NackDropsTheJob(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
