"""dirq 1.8: `QueueSimple`, a directory in which a hard link is the lock. `claim` is the loop of its documentation."""

from dirq.QueueSimple import QueueSimple

from fencepost import QueueGuarantees

MODEL = QueueGuarantees()


def open(path):
    return QueueSimple(path)


def put(q, job):
    q.add(job.encode())


def claim(q):
    for name in q:
        if q.lock(name):
            return q.get(name).decode(), name


def ack(q, name):
    q.remove(name)


def nack(q, name):
    return q.unlock(name)


def extend(q, name):
    q.touch(name)


def sweep(q):
    q.purge()
