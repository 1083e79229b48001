# /// expect
# search_effort = 0.01
#
# ["guarantees[equal-jobs]"]
# guarantee = "equal-jobs"
# function = "sweep"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import SweepClashesWithAnEqualJob

MODEL = QueueGuarantees()

def open(path): return SweepClashesWithAnEqualJob(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def sweep(queue): return queue.sweep()
