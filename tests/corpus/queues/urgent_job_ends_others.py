# /// expect
# search_effort = 0.01
#
# ["guarantees[no-job-lost, priority=9]"]
# guarantee = "no-job-lost"
# function = "put"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import UrgentJobEndsOthers

MODEL = QueueGuarantees()

def open(path): return UrgentJobEndsOthers(path)
def put(queue, job, *, priority=(0, 9)): queue.put(job, priority=priority)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
