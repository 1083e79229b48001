# /// expect
# search_effort = 0.01
#
# ["guarantees[one-holder]"]
# guarantee = "one-holder"
# function = "take"
#
# ["guarantees[holder-accepted]"]
# guarantee = "holder-accepted"
# function = "take"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import LeaseCountsFromThePut

MODEL = QueueGuarantees()

def open(path): return LeaseCountsFromThePut(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
