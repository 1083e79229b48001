# /// expect
# ["guarantees[holder-accepted]"]
# guarantee = "holder-accepted"
# function = "ack"
#
# ["guarantees[no-job-lost]"]
# guarantee = "no-job-lost"
# function = "ack"
# message = "an old ticket of 'a' fits 'b'"
# help = "AUTOINCREMENT"
#
# [guarantees]
# ///

from fencepost import QueueGuarantees
from tests.corpus.libraries.leased import ReusesIds

MODEL = QueueGuarantees()

def open(path): return ReusesIds(path)
def put(queue, job): return queue.put(job)
def claim(queue): return (job := queue.claim()) and (job.name, job)
def ack(queue, ticket): return queue.ack(ticket)
def sweep(queue): return queue.sweep()
