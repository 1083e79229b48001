"""A lost equal job fails even if its name is its id."""

# /// expect
# search_effort = 0.01
#
# ["guarantees[equal-jobs]"]
# guarantee = "equal-jobs"
# function = "ack"
# notes = 'waive="equal-jobs"'
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import KnowsAJobByItsName

MODEL = QueueGuarantees()

def open(path): return KnowsAJobByItsName(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def sweep(queue): return queue.sweep()
