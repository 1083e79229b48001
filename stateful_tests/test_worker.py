"""``worker.py`` returns the same results as its reference model, and leaves the same rows in its SQLite file.

The rules are in ``machine.py``. There is one for each operation in ``model/operations.py``.
"""

from chaos.targets import Worker
from model import worker as model
from stateful_tests.machine import Machine, MachineTest


class LeaseQueueMachine(Machine):
    target = Worker

    def check_invariants_of_model(self, before, after, call, result):
        assert model.tokens_never_decrease(before, after)
        assert model.done_jobs_never_change(before, after)
        assert model.redrives_are_audited(before, after)
        if call.operation == "claim":
            assert model.live_leases_are_kept(before, after, call.now_ms)
            assert result is None or model.token_is_new(before, model.Lease(**result))


class TestLeaseQueue(MachineTest):
    machine = LeaseQueueMachine
    checked_elsewhere = ("open_queue", "retry_delay", "run_file")
