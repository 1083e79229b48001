"""The faults that can be injected into the system calls of a trace."""

from pathlib import Path

import pytest

from fencepost.gate.techniques.syscalls.injections import possible_injections


def injections_in(trace):
    return list(possible_injections(trace, Path("/data")))


def test_a_write_can_fail_for_good_fail_once_or_kill():
    injections = injections_in('7 write(3</data/queue.db>, ""..., 9) = 9\n')
    assert [(injection.option, injection.kills) for injection in injections] == [
        ("-einject=write:error=ENOSPC:when=1+", False),
        ("-einject=write:error=ENOSPC:when=1", False),
        ("-einject=write:signal=SIGKILL:when=1", True),
    ]
    assert [injection.description for injection in injections] == [
        "write() #1 on data and each later write() fail with ENOSPC",
        "write() #1 on data fails with ENOSPC",
        "killed by SIGKILL at write() #1 on data",
    ]


def test_system_calls_on_other_files_are_counted_but_not_disturbed():
    trace = "7 fsync(3</etc/other>) = 0\n7 fsync(4</data>) = 0\n"
    assert {(injection.invocation, injection.path) for injection in injections_in(trace)} == {(2, "")}


def test_an_open_is_disturbed_only_if_it_can_create_a_file():
    assert not injections_in('7 openat(AT_FDCWD, "/data/queue.db", O_RDONLY) = 3\n')
    assert injections_in('7 openat(AT_FDCWD, "/data/queue.db", O_RDWR|O_CREAT, 0644) = 3\n')


def test_one_thread_may_make_the_system_calls_of_two_when_the_call_is_repeated():
    trace = "7 fsync(3</data/queue.db>) = 0\n8 fsync(3</data/queue.db>) = 0\n"
    kills = {injection.option for injection in injections_in(trace) if injection.kills}
    assert kills == {"-einject=fsync:signal=SIGKILL:when=1", "-einject=fsync:signal=SIGKILL:when=2"}


def test_the_name_of_a_file_is_shown_as_one_printable_line():
    *_, kill = injections_in(r"7 fsync(3</data/\x63\xc3\xa9\x0a\x1b\xff>) = 0")
    assert kill.description == r"killed by SIGKILL at fsync() #1 on cé \x1b\udcff"


@pytest.mark.parametrize(
    "line",
    [
        'creat("/data/new", 0644) = 3</data/new>',
        'openat(AT_FDCWD</home>, "/data", O_RDWR|O_EXCL|O_TMPFILE, 0600) = 3</data/#12>(deleted)',
        'openat2(3</data>, "new", {flags=O_WRONLY|O_CREAT, mode=0644, resolve=0}, 24) = 4</data/new>',
    ],
)
def test_each_way_to_create_a_file_is_disturbed(line):
    assert injections_in(f"7 {line}\n")


def test_a_directory_whose_name_only_starts_the_same_is_not_disturbed():
    assert not injections_in("7 fsync(3</data2/queue.db>) = 0\n")
    injections = injections_in('7 rename("/data2/draft", "/data/queue.db") = 0\n')
    assert {injection.path for injection in injections} == {"queue.db"}
