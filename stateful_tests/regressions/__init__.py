"""Failures of the model check and the state machines, kept as plain tests. The gate runs them first.

A check that fails writes such a test to the results directory. To keep it, copy it here. It imports only this module,
so the rest of the harness can change without breaking it.
"""

import sys

from chaos.callbacks import Returning
from chaos.servers import answers_to
from chaos.targets import Client, Worker
from model.calls import REOPEN, Call
from model.comparison import assert_same
from stateful_tests.execution.database import run_sql, write_rows
from stateful_tests.execution.sequences import check_calls

__all__ = ["REOPEN", "Call", "Client", "Worker", "check_calls"]

# The tests that were kept before 0.13 import some further names, and from other modules.
__all__ += ["Returning", "answers_to", "assert_same", "run_sql", "write_rows"]
for _name in ("network", "scenarios", "support", "violations"):
    sys.modules[f"stateful_tests.{_name}"] = sys.modules[__name__]
