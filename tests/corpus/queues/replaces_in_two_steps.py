# /// expect
# search_effort = 0.01
#
# ["kill[replace]"]
# guarantee = "no-job-lost"
# function = "replace"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import ReplacesInTwoSteps

MODEL = QueueGuarantees()

def open(path): return ReplacesInTwoSteps(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
def replace(queue, job): return queue.replace(job)
