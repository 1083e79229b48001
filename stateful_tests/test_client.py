"""``client.py`` returns the same results as its reference model, and leaves the same rows in its SQLite file.

The rules are in ``machine.py``. There is one for each operation in ``model/operations.py``.
"""

from chaos.targets import Client
from model import client as model
from stateful_tests.machine import Machine, MachineTest


class ReceiverMachine(Machine):
    target = Client

    def check_invariants_of_model(self, before, after, call, result):
        assert model.checkpoint_matches_ledger(after)
        assert model.ledger_only_grows(before, after)
        if call.operation == "consume_line" and isinstance(result, bytes):
            assert model.is_in_ledger(after, *call.arguments)


class TestReceiver(MachineTest):
    machine = ReceiverMachine
    checked_elsewhere = ("open_store", "parse_line", "replay", "run_client")
