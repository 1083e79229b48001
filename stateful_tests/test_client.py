"""``client.py`` returns the same results as its reference model, and leaves the same rows in its SQLite file.

The rules are in ``machine.py``. There is one for each operation in ``model/operations.py``.
"""

from chaos.targets import Client
from stateful_tests.machine import Machine, MachineTest


class ReceiverMachine(Machine):
    target = Client


class TestReceiver(MachineTest):
    machine = ReceiverMachine
    checked_elsewhere = ("open_store", "parse_line", "replay", "run_client")
