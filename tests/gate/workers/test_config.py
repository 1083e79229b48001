"""The options by which a check file describes its worker."""

import pytest

from fencepost.base.errors import ConfigError
from tests.gate.workers.check_files import MARKING_WORKER, PEEKING_WORKER, SQLITE_QUEUE, runner_for

pytestmark = pytest.mark.slow

VALID_FILE = SQLITE_QUEUE + MARKING_WORKER
MISTAKES = {
    "mine.py: put() is not defined": MARKING_WORKER,
    "PROMISE must be one of 'at least once'": VALID_FILE + "PROMISE = 'once'",
    "unknown technique 'togeter' in PROMISE": VALID_FILE + "PROMISE = {'togeter': 'exactly once'}",
    "EFFECTS must be a list of Python functions": VALID_FILE + "EFFECTS = [print]",
    "mine.py:26: STOP must be a signal, such as signal.SIGINT, not 'TERM'": VALID_FILE + "STOP = 'TERM'",
    "LEASE_S must be a non-negative number": VALID_FILE + "LEASE_S = '60'",
    "WORKER must be a command string": SQLITE_QUEUE + "WORKER = ['rq', 'worker']",
    "command 'no_such_command' not found": SQLITE_QUEUE + "WORKER = 'no_such_command -v'",
    "cannot stub EFFECTS in 'sh -c true'": SQLITE_QUEUE + "WORKER = 'sh -c true'\nEFFECTS = [finish]",
}


@pytest.mark.parametrize("message", MISTAKES)
def test_a_mistake_in_the_file_is_reported_in_one_line(message, tmp_path):
    with pytest.raises(ConfigError) as error, runner_for(tmp_path, MISTAKES[message]):
        pass
    assert message in str(error.value)
    assert "\n" not in str(error.value)


def test_an_effect_is_counted_under_any_name_by_which_it_was_imported(tmp_path):
    (tmp_path / "mail.py").write_text("def send(to, text='x'): raise RuntimeError('really sent')\n")
    worker = PEEKING_WORKER.replace("did(row[1])", "send('me', text=row[1])")
    effects = "import mail\nfrom mail import send\nEFFECTS = [mail.send]\n"
    with runner_for(tmp_path, SQLITE_QUEUE + worker + effects) as runner:
        assert "did a #1" in {check.part for check in runner.checks}


def test_a_worker_can_be_a_command_with_arguments(tmp_path):
    script = tmp_path / "main.py"
    script.write_text(VALID_FILE + "if __name__ == '__main__':\n    assert sys.argv[1:] == ['--fast']\n    worker()\n")
    with runner_for(tmp_path, SQLITE_QUEUE + f"WORKER = 'python {script} --fast'\n") as runner:
        assert "did b #1" in {check.part for check in runner.checks}
