"""``worker.py`` returns the same results as its reference model, and leaves the same rows in its SQLite file.

The rules are in ``machine.py``. There is one for each operation in ``model/operations.py``.
"""

from chaos.targets import Worker
from stateful_tests.machine import Machine, MachineTest


class LeaseQueueMachine(Machine):
    target = Worker


class TestLeaseQueue(MachineTest):
    machine = LeaseQueueMachine
    checked_elsewhere = ("open_queue", "retry_delay", "run_file")
