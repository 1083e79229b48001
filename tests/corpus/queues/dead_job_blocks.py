# /// expect
# search_effort = 0.2
#
# ["guarantees[no-job-lost]"]
# guarantee = "no-job-lost"
# function = "take"
# message = "an earlier job is in its way"
# help = "skip a job"
#
# ["guarantees[no-job-lost 2]"]
# guarantee = "no-job-lost"
# function = "take"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import DeadJobBlocks

MODEL = QueueGuarantees()

def open(path): return DeadJobBlocks(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
