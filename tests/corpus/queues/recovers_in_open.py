# /// expect
# search_effort = 0.01
#
# ["interleave[second open]"]
# guarantee = "one-holder"
# function = "open"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import RecoversInOpen

MODEL = QueueGuarantees()

def open(path): return RecoversInOpen(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
