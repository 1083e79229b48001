# /// expect
# search_effort = 0.01
#
# ["guarantees[extension]"]
# guarantee = "as-stated"
# function = "extend"
# message = "as-stated: lease_s is 60, but a lease lasts only 10 s after an extend"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import ExtendsByLess

MODEL = QueueGuarantees(lease_s=60)

def open(path): return ExtendsByLess(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
