"""A known breach does not make independent files depend on each other."""

# /// expect
# ["power_cut[1]"]
# effort = 0.2
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import EqualJobsShareAFile

MODEL = QueueGuarantees()

def open(path): return EqualJobsShareAFile(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)

POWER_CUT = 'atomic'
