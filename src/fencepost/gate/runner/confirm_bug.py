"""``confirm_bug``, with which a reproducer compares its own run with what the check has recorded.

The steps run in a fork, because they may hang or end their process. It prints as usual, and also appends its outcomes
to a log, as it does when ``confirmation`` runs it. A standalone reproducer embeds this module.
"""

import builtins
import contextlib
import math
import os
import sys
import tempfile
import time
import traceback
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from fencepost.base.debuggers import end_of_last_stop
from fencepost.base.host.termination import exit_on_termination, kill_with_descendants
from fencepost.base.notices import first_refusal
from fencepost.base.patching.attributes import patch_permanently
from fencepost.base.text import without_secrets
from fencepost.gate.reproducer.expectation import EXPECTED, UNCAUGHT, Ending, Expectation, Outcome, Printed, Thrown
from fencepost.gate.runner.outcome_log import Recorder, RecorderSettings, Repr, finish, on_uncaught_error
from fencepost.program.refusals import EXIT_UNKNOWN, exit_if_refused

HANG_S = 10  # longer than drivers wait for a lock
POLL_S = 0.05
EXIT_SHOWN = 1
EXIT_NOT_SHOWN = 0


@contextlib.contextmanager
def confirm_bug(
    *,
    prints: Sequence[tuple[str, str]] = (),
    raises: Sequence[tuple[str, ...]] = (),
    hangs: bool = False,
    exits: bool = False,
    generated: Mapping[str, Sequence[str]] | None = None,
    raw: bool = False,
    correct: Sequence[str] = (),
) -> Iterator[None]:
    """Run the block of a reproducer, say whether it has shown its bug, and exit.

    The exit status is 1 if it has, and 0 if it has not. It is 2 if no outcome is given, or if the block ends in
    another way, as when a server is not running. Fencepost writes the arguments.

    Args:
        prints: The label and the ``repr`` of each value that the block prints if the bug is there.
        raises: The label of each exception, and the name of its class if that matters.
        hangs: Whether the last step then does not return.
        exits: Whether it then ends the process.
        generated: For some labels, the places in their values that differ in each run.
        raw: Whether to compare the values as they are, and not in the normal form of a check file without a model.
        correct: The correct values that differ from the wrong one only in times or ids.
    """
    exit_if_refused()  # during the imports
    outcomes: list[Outcome] = [Printed(label, value) for label, value in prints]
    outcomes += [Thrown(label, tuple(names)) for label, *names in raises]
    ending = Ending.FINISHES
    if hangs:
        ending = Ending.HANGS
    elif exits:
        ending = Ending.EXITS
    expectation = Expectation(tuple(outcomes), ending, tuple(correct))
    with tempfile.NamedTemporaryFile(prefix="reproducer-") as log:
        recording = RecorderSettings(
            log=log.name,
            labels=[outcome.label for outcome in outcomes],
            generated=generated or {},
            normalizes=not raw,
        )
        sys.stdout.flush()
        if pid := os.fork():
            sys.exit(_judge(pid, recording, expectation))
        # The caller is two frames up, behind the ``__enter__`` of contextlib.
        recorder = _install(recording, namespace=sys._getframe(2).f_globals)  # noqa: SLF001 - documented
        try:
            yield
        except SystemExit:
            os._exit(0)
        except BaseException as error:  # noqa: BLE001 - it is an outcome
            sys.excepthook(type(error), error, error.__traceback__)
        finish(recorder)


def _install(recording: RecorderSettings, namespace: dict[str, Any]) -> Recorder:
    recorder = Recorder(recording)
    real_print = builtins.print

    def print_and_record(*values: object, **options: Any) -> None:
        shown = values if options.get("file") else [without_secrets(str(value)) for value in values]
        real_print(*shown, **{**options, "flush": True})
        recorder.record_printed(values)

    def show_and_record(error: BaseException | None) -> None:
        sys.stderr.write(without_secrets("".join(traceback.format_exception(error))))
        recorder.record_uncaught(error)

    # The steps stay plain Python, so their outcomes are taken from what they print. Only the fork gets these patches.
    patch_permanently(builtins, "print", print_and_record)
    namespace["repr"] = Repr
    on_uncaught_error(show_and_record)
    return recorder


def _judge(pid: int, recording: RecorderSettings, expectation: Expectation) -> int:
    """Wait for the steps, print the conclusion, and return the exit status."""
    exit_on_termination()
    has_exited = False
    try:
        has_exited = _wait(pid, recording, expectation)
    finally:
        if not has_exited:
            kill_with_descendants(pid)  # the fork leads no group, so that Ctrl-C reaches it
    exit_if_refused()
    outcomes, has_finished = recording.read()
    ending = Ending.HANGS
    if has_finished:
        ending = Ending.FINISHES
    elif has_exited:
        ending = Ending.EXITS

    if not expectation.outcomes and expectation.ending is Ending.FINISHES:
        print("\nThis program cannot tell whether the bug is there. To find out, run the check again.")
        return EXIT_UNKNOWN
    if Printed(EXPECTED) not in outcomes:
        print("\nThe program ended before its last step, so it cannot tell whether the bug is there.")
        return EXIT_UNKNOWN
    if mismatch := expectation.mismatch(outcomes, ending):
        if any(outcome.label == UNCAUGHT for outcome in outcomes):
            print(f"\nThe program failed in another way, so it cannot tell whether the bug is there: {mismatch}.")
            return EXIT_UNKNOWN
        print(f"\nThis run did not show the bug: {mismatch}.")
        return EXIT_NOT_SHOWN
    print("\nThis run showed the bug.")
    return EXIT_SHOWN


def _wait(pid: int, recording: RecorderSettings, expectation: Expectation) -> bool:
    """Return True once the process has exited, or False after a refusal, or once the last step hangs as expected."""
    deadline = math.inf
    while time.monotonic() < max(deadline, end_of_last_stop() + HANG_S) and not first_refusal():
        if _has_exited(pid):
            return True
        time.sleep(POLL_S)
        if expectation.ending is Ending.HANGS and Printed(EXPECTED) in recording.read()[0]:
            deadline = min(deadline, time.monotonic() + HANG_S)
    return False


def _has_exited(pid: int) -> bool:
    try:
        reaped, _status = os.waitpid(pid, os.WNOHANG)
    except ChildProcessError:  # the code under test ignores SIGCHLD, or reaps all children itself
        return True
    return reaped == pid
