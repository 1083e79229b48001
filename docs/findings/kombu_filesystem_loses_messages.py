"""kombu 5.7.0: the filesystem transport loses a message that is consumed before it has been written.

What happens:
    A consumer raises JSONDecodeError, and the message is lost.

Cause:
    The `filesystem://` transport creates a message's file and then writes to it. A consumer that polls between the two
    steps moves the empty file away.

Reproduction:
    This script sends 5,000 messages from one process while another consumes them, and counts the received messages and
    the errors.

Suggested fix:
    Write the message under a name that consumers ignore, and then rename it with `os.replace`.

Related:
    #1551 looks like the same bug.
"""

import multiprocessing
import tempfile
from queue import Empty

from kombu import Connection

COUNT = 5000


def queue(directory):
    options = {"data_folder_in": directory, "data_folder_out": directory, "control_folder": f"{directory}/control"}
    return Connection("filesystem://", transport_options=options).SimpleQueue("jobs")


def put(directory):
    q = queue(directory)
    for number in range(COUNT):
        q.put(number)


if __name__ == "__main__":
    directory = tempfile.mkdtemp()
    q = queue(directory)
    producer = multiprocessing.Process(target=put, args=(directory,))
    producer.start()
    received = errors = 0
    while True:
        alive = producer.is_alive()
        try:
            q.get(block=False).ack()
            received += 1
        except Empty:
            if not alive:
                break
        except ValueError as error:
            errors += 1
            last = error
    print(f"sent {COUNT} messages; {received} were received, {errors} raised JSONDecodeError")
