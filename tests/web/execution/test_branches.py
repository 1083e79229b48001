"""The jobs of one examiner share the branches that are prepared."""

import contextlib
from types import SimpleNamespace

import pytest

from fencepost.web.data.channel import Channel
from fencepost.web.execution.branches import PreparedBranches
from fencepost.web.execution.replayer import Replayer
from fencepost.web.replay.messages import Prepare


@pytest.fixture
def shared():
    branches = PreparedBranches()
    yield branches
    branches.trim(spares=0)


@pytest.fixture
def new_job(shared, tmp_path_factory):
    """Return a function that prepares a replayer, and plays the other side of the branch that its job has brought."""
    with contextlib.ExitStack() as stack:

        def new_job(session, setup="a copy"):
            ours, fork = Channel.pair()
            originals = tmp_path_factory.mktemp("originals")
            replayer = Replayer(SimpleNamespace(session=session), ours)
            _, (lifeline,) = fork.receive_with_attachments()
            for each in (replayer, fork, lifeline):
                stack.callback(each.close)
            fork.send(str(originals))
            replayer.prepare(setup, shared)
            assert lifeline.is_ready(0) or fork.receive() == Prepare(setup)
            return SimpleNamespace(
                end=replayer.close,
                kill=fork.close,
                has_own_branch=lambda: not lifeline.is_ready(0),
                originals=originals,
            )

        yield new_job


def test_a_branch_is_shared_only_for_the_same_checkpoint_and_copy(new_job):
    jobs = [new_job(1), new_job(1), new_job(2), new_job(1, "another copy")]
    assert [job.has_own_branch() for job in jobs] == [True, False, True, True]


def test_a_branch_and_its_files_last_until_no_job_uses_them(new_job, shared):
    first, second = new_job(1), new_job(1)
    first.end()
    shared.trim(spares=0)
    assert (first.has_own_branch(), first.originals.exists()) == (True, True)
    second.end()
    shared.trim(spares=0)
    assert (first.has_own_branch(), first.originals.exists()) == (False, False)


def test_the_least_recently_used_spare_ends_first(new_job, shared):
    jobs = [new_job(1), new_job(2), new_job(1)]
    for job in jobs:
        job.end()
    shared.trim(spares=1)
    assert [job.has_own_branch() for job in jobs[:2]] == [True, False]


def test_a_branch_that_was_killed_is_not_used_again(new_job):
    new_job(1).kill()
    assert new_job(1).has_own_branch()
