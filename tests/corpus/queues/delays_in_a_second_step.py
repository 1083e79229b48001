# /// expect
# search_effort = 0.01
#
# ["interleave[put, delay_s=300]"]
# guarantee = "not-early"
# function = "put"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import DelaysInASecondStep

MODEL = QueueGuarantees()

def open(path): return DelaysInASecondStep(path)
def put(queue, job, delay_s=(0, 300)): queue.put(job, delay_s)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
