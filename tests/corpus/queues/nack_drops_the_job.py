# /// expect
# search_effort = 0.01
#
# ["guarantees[no-job-lost]"]
# guarantee = "no-job-lost"
# function = "nack"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import NackDropsTheJob

MODEL = QueueGuarantees()

def open(path): return NackDropsTheJob(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
