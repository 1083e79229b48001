"""The public function ``did``, which a job calls inside a worker process."""

import sys

from fencepost.deployment.failpoints import report_jobs
from fencepost.deployment.slow_job import can_await


def did(*given: object) -> None:
    """Record that the job named in the arguments has had its irreversible effect, such as sending an email.

    Outside a check of a whole worker, nothing is recorded. In a check, it may raise ``ConnectionError`` instead, as the
    real effect could.
    """
    report_jobs(given, is_awaited=can_await(sys._getframe(1)))  # noqa: SLF001 - documented
