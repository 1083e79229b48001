# /// expect
# search_effort = 0.1
#
# ["guarantees[holder-accepted]"]
# guarantee = "holder-accepted"
# function = "sweep"
#
# ["guarantees[extend-holds]"]
# guarantee = "extend-holds"
# function = "sweep"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import SweepBuriesTheLastAttempt

MODEL = QueueGuarantees()

def open(path): return SweepBuriesTheLastAttempt(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
