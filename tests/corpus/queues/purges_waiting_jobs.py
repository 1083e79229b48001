# /// expect
# search_effort = 0.01
#
# ["guarantees[expiry]"]
# guarantee = "no-job-lost"
# function = "sweep"
# message = "no-job-lost: a job that nobody has claimed vanishes after 3600 s"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import PurgesWaitingJobs

MODEL = QueueGuarantees()

def open(path): return PurgesWaitingJobs(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
