"""Runs each check in a process of its own, so that the code under test cannot affect the next check.

``client`` starts a runner process and talks to it through ``protocol``. The other modules run in that process, which
loads the target and forks for each check. The client never imports the code under test.
"""

from fencepost.gate.results import Check, Result, Status
from fencepost.gate.runner.client import Runner, RunnerContext
from fencepost.gate.settings import RunSettings

__all__ = ["Check", "Result", "RunSettings", "Runner", "RunnerContext", "Status"]
