# /// expect
# search_effort = 0.01
#
# ["guarantees[no-job-lost]"]
# guarantee = "no-job-lost"
# function = "take"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import NeverRecovers

MODEL = QueueGuarantees()

def open(path): return NeverRecovers(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
