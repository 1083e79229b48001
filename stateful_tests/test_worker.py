"""``worker.py`` returns the same results as its reference model, and leaves the same rows in its SQLite file.

Each rule makes one call, with arguments from ``model/arguments.py``. ``Machine`` adds rules that kill a process, reopen
the file, and repeat the latest calls.
"""

from hypothesis.stateful import rule

from chaos.targets import Worker
from stateful_tests.machine import Machine, MachineTest, calls, if_worth_trying


class LeaseQueueMachine(Machine):
    target = Worker
    sequences = 200
    steps = 40

    @rule(call=calls("enqueue"))
    def enqueue(self, call):
        self.check(call)

    @if_worth_trying("claim")
    @rule(call=calls("claim"))
    def claim(self, call):
        self.check(call)

    @if_worth_trying("finish")
    @rule(call=calls("finish"))
    def finish(self, call):
        """The ticket is a current one, an old one, or a forgery."""
        self.check(call)

    @if_worth_trying("redrive")
    @rule(call=calls("redrive"))
    def redrive(self, call):
        self.check(call)

    @if_worth_trying("run_once")
    @rule(call=calls("run_once"))
    def run_once(self, call):
        self.check(call)

    @if_worth_trying("edit")
    @rule(call=calls("edit"))
    def edit(self, call):
        """An operator changes a deadline or a budget with SQL."""
        self.check(call)


class TestLeaseQueue(MachineTest):
    machine = LeaseQueueMachine
    checked_elsewhere = ("open_queue", "retry_delay", "run_file")
