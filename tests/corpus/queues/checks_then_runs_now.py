# /// expect
# search_effort = 0.01
#
# ["interleave[run_now]"]
# guarantee = "one-holder"
# function = "run_now"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.featured import ChecksThenRunsNow

MODEL = QueueGuarantees()

def open(path): return ChecksThenRunsNow(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def nack(queue, ticket): return queue.nack(ticket)
def extend(queue, ticket): return queue.extend(ticket)
def sweep(queue): return queue.sweep()
def run_now(queue, job): return queue.run_now(job)
