"""The gate's entries in the file of accepted findings, as people edit them."""

import pytest

from fencepost.findings.accepted import FILE_NAME, parse, read_accepted, render

ENTRY = """\
[[gate]]
place = "shop.py::buy"
kind = "lost-update"
trigger = "concurrency"
file = "check_shop.py"
check = "interleave[buy]"
effort = 1.0
reason = '''
rare,
and harmless'''
"""
RELEASED_TRIGGERS = """
none concurrency second-open lock-timeout arrival job-failure backlog slow-job mixed-versions clock-change fork
cancellation signal kill connection-loss pause server-full io-error ctrl-c power-loss
"""


def test_an_effort_may_be_a_whole_number():
    assert render(parse(ENTRY.replace("1.0", "1"))) == render(parse(ENTRY))


@pytest.mark.parametrize("effort", ["true", '"1"'])
def test_an_effort_must_be_a_number(effort):
    with pytest.raises(ValueError, match="needs 'effort', as a number"):
        parse(ENTRY.replace("1.0", effort))


def test_a_misspelled_trigger_is_refused():
    with pytest.raises(ValueError, match="has the trigger 'concurency', which is not one of none, concurrency, "):
        parse(ENTRY.replace("concurrency", "concurency"))


@pytest.mark.essential
@pytest.mark.parametrize("trigger", RELEASED_TRIGGERS.split())
def test_each_trigger_that_a_release_has_written_is_known(trigger):
    (entry,) = parse(ENTRY.replace("concurrency", trigger))
    assert entry.key.hazard == trigger


def test_the_file_may_have_a_bom_and_the_line_ends_of_windows(tmp_path):
    (tmp_path / FILE_NAME).write_text(ENTRY, encoding="utf-8-sig", newline="\r\n")
    assert read_accepted(tmp_path / FILE_NAME) == parse(ENTRY)
