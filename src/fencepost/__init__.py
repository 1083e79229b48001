"""Finds what crashes, races, interrupts and edge times break in code that keeps its state in a database."""

import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from fencepost.model.base import Call as Call
from fencepost.model.base import Model as Model
from fencepost.model.base import Raised as Raised
from fencepost.model.base import Step as Step
from fencepost.model.base import Ticket as Ticket
from fencepost.model.lease_queue import LeaseQueue as LeaseQueue
from fencepost.program.inside import did as did
from fencepost.program.tools import *  # noqa: F403 - what printed programs import


def checks(
    file: str,
    seed: int | None = None,
    effort: float = 1,
    *,
    allow_hosts: Iterable[str] = (),
    block_network: bool = False,
) -> Callable[[Any], None]:
    """The checks of a system in one's own pytest suite: ``test_queue = fencepost.checks("my_queue.py")``.

    A test with a case for each check. ``file`` is relative to the file that calls, or absolute. Without a ``seed``,
    each run has another one. The last two arguments are ``--allow-host`` and ``--block-network``.
    """
    from fencepost.cli.suite import make_test  # noqa: PLC0415 - whoever only writes a system does not need pytest

    caller = Path(sys._getframe(1).f_globals["__file__"])  # noqa: SLF001 - the documented way
    return make_test(caller.parent / file, seed, effort, allow_hosts, block_network=block_network)
