"""``client.py`` returns the same results as its reference model, and leaves the same rows in its SQLite file.

Each rule makes one call, with arguments from ``model/arguments.py``. ``Machine`` adds rules that kill a process, reopen
the file, and repeat the latest calls.
"""

from hypothesis.stateful import rule

from chaos.targets import Client
from stateful_tests.machine import Machine, MachineTest, calls


class ReceiverMachine(Machine):
    target = Client
    sequences = 30
    steps = 20

    @rule(call=calls("apply_event"))
    def apply_event(self, call):
        self.check(call)

    @rule(call=calls("consume_line"))
    def consume_line(self, call):
        self.check(call)

    @rule(call=calls("receive"))
    def receive(self, call):
        """A whole session of ``run_client``, on a real connection."""
        self.check(call)


class TestReceiver(MachineTest):
    machine = ReceiverMachine
    checked_elsewhere = ("open_store", "parse_line", "replay", "run_client")
