# /// expect
# search_effort = 0.01
#
# ["guarantees[one-holder]"]
# guarantee = "one-holder"
# function = "sweep"
#
# ["guarantees[holder-accepted]"]
# guarantee = "holder-accepted"
# function = "sweep"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import SweepTakesLiveLeases

MODEL = QueueGuarantees()

def open(path): return SweepTakesLiveLeases(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def sweep(queue): return queue.sweep()
