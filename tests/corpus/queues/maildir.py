# /// expect
# search_effort = 0.1
# measured = "a lease of 30 s, 12 or more attempts"
#
# [guarantees]
#
# ["*"]
# effort = 0.2
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import Maildir

MODEL = QueueGuarantees()

def open(path): return Maildir(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)

POWER_CUT = 'atomic'
