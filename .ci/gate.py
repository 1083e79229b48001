"""The command of ``tox run -e gate``. Without arguments, the lease queue's own harness runs before the engine."""

import os
import subprocess
import sys

HARNESS = (("pytest", "-q", "stateful_tests"), ("chaos",))


def main(arguments: list[str]) -> int:
    if not arguments:
        for command in HARNESS:
            if status := subprocess.call([sys.executable, "-m", *command]):  # noqa: S603 - fixed arguments
                return status
    # The gate replaces this process, so it gets the signal if the job is canceled, and can clean up.
    gate = [sys.executable, "-P", "-m", "fencepost", "gate", *(arguments or ["--strict"])]
    return os.execv(sys.executable, gate)  # noqa: S606 - our own module


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
