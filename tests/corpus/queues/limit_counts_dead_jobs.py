# /// expect
# search_effort = 0.01
#
# ["guarantees[no-job-lost, limit=1]"]
# guarantee = "no-job-lost"
# function = "take"
#
# ["guarantees[no-job-lost 2, limit=1]"]
# guarantee = "no-job-lost"
# function = "take"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import LimitCountsDeadJobs

MODEL = QueueGuarantees()

def open(path, limit=(0, 1)): return LimitCountsDeadJobs(path, limit)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
