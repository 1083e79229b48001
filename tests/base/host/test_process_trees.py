"""A signal reaches what is left of a process tree, and nothing else."""

import signal
import subprocess

import psutil

from fencepost.base.host.process_trees import signal_process_tree


def test_a_group_is_signaled_after_its_leader_has_exited():
    command = ["/bin/sh", "-c", "sleep 600 &"]
    with psutil.Popen(command, stdout=subprocess.PIPE, start_new_session=True) as leader:
        leader.wait()
        signal_process_tree(signal.SIGKILL, leader)
        assert leader.stdout.read() == b""  # the orphan holds the pipe open until it dies


def test_a_process_that_has_reused_the_pid_is_not_signaled():
    class Exited(psutil.Process):
        def is_running(self):
            return False

    with psutil.Popen(["/bin/cat"], stdin=subprocess.PIPE, start_new_session=True) as stranger:
        signal_process_tree(signal.SIGKILL, Exited(stranger.pid))
        stranger.stdin.close()
        assert stranger.wait() == 0
