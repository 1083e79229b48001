"""The format of ``*.answers.txt``, which users have saved with earlier releases."""

import pytest

from fencepost.gate.runner import Check, RunSettings, Status
from tests.check_files import run_check, write_check_file

pytestmark = pytest.mark.essential

CHECK_FILE = """
import time
from pathlib import Path
def open(path): return Path(path)
def lock(file):
    if file.exists():
        raise RuntimeError("taken")
    file.touch()
    return {"at": time.time()}
def unlock(file, lock): file.unlink(missing_ok=True)
"""
SAVED = """\
lock:
  {'at': some float}   after lock()
  raises RuntimeError: taken after lock(), lock(), which changes nothing
unlock:
  None                 after lock(), unlock(t1)
"""


@pytest.mark.slow
def test_the_format_of_a_saved_baseline_does_not_change(tmp_path):
    run_check(write_check_file(tmp_path, CHECK_FILE), Check("answers", "all"), RunSettings(keep=True))
    assert (tmp_path / "mine.answers.txt").read_text() == SAVED


@pytest.mark.slow
def test_a_baseline_may_have_a_bom_and_the_line_ends_of_windows(tmp_path):
    (tmp_path / "mine.answers.txt").write_text(SAVED, encoding="utf-8-sig", newline="\r\n")
    assert run_check(write_check_file(tmp_path, CHECK_FILE), Check("answers", "all")).status is Status.PASSED


@pytest.mark.slow
def test_a_baseline_in_another_encoding_is_named(tmp_path):
    (tmp_path / "mine.answers.txt").write_text(SAVED, encoding="utf-16")
    result = run_check(write_check_file(tmp_path, CHECK_FILE), Check("answers", "all"))
    assert result.status is Status.ERROR
    assert result.message.startswith("mine.answers.txt is not in UTF-8;")


@pytest.mark.slow
def test_an_object_is_readable_and_still_matches_its_earlier_format(tmp_path):
    source = CHECK_FILE.replace('{"at": time.time()}', 'types.SimpleNamespace(owner="x" * 60)') + "import types\n"
    earlier = SAVED.replace("{'at': some float}  ", "('SimpleNamespace', {'owner': '" + "x" * 39)
    (tmp_path / "mine.answers.txt").write_text(earlier)
    result = run_check(write_check_file(tmp_path, source), Check("answers", "all"))
    assert result.status is Status.PASSED
    assert result.output[1] == f"  SimpleNamespace(owner='{'x' * 47}... after lock()"


@pytest.mark.slow
def test_a_generated_id_in_an_error_message_is_no_change_but_a_new_word_is(tmp_path):
    source = CHECK_FILE.replace('"taken"', 'f"taken by 0{os.urandom(8).hex()}"') + "import os\n"
    check = Check("answers", "all")
    run_check(write_check_file(tmp_path, source), check, RunSettings(keep=True))
    assert run_check(write_check_file(tmp_path, source), check).status is Status.PASSED
    assert run_check(write_check_file(tmp_path, source.replace("taken", "held")), check).status is Status.WARNING


WITH_SLOTS = """
import dataclasses, uuid
from pathlib import Path
@dataclasses.dataclass(slots=True)
class Account: balance: int
@dataclasses.dataclass(slots=True)
class Wallet(Account): owner: str
class Purse(Account): __slots__ = ()
def open(path): return Path(path)
def fill(file): file.touch()
def wallet(file): return Wallet(int(file.exists()), "ann")
def purse(file): return Purse(int(file.exists()))
def name(file): return uuid.uuid4()
"""
SAVED_WITH_SLOTS = """\
fill:
  None                 after fill()
wallet:
  Wallet(owner='ann')  after wallet()
purse:
  'Purse(balance=0)'   after purse()
  'Purse(balance=1)'   after fill(), purse()
name:
  UUID(int=some int, is_safe=SafeUUID(_value_=None, _name_='unknown', __... after name()
"""


@pytest.mark.slow
def test_objects_with_slots_match_what_an_earlier_release_saved_of_them(tmp_path):
    (tmp_path / "mine.answers.txt").write_text(SAVED_WITH_SLOTS)
    check = Check("answers", "all")
    result = run_check(write_check_file(tmp_path, WITH_SLOTS), check)
    assert result.status is Status.PASSED
    assert "  Wallet(balance=1, owner='ann') after fill(), wallet()" in result.output
    assert run_check(write_check_file(tmp_path, WITH_SLOTS.replace("ann", "bob")), check).status is Status.WARNING


WITH_SCALARS = """
import datetime, decimal, enum, uuid
from pathlib import Path
State = enum.StrEnum("State", ["NEW"])
def open(path): return Path(path)
def fill(file): file.touch()
def due(file): return datetime.date(2030, 1, 2), decimal.Decimal(file.exists()), State.NEW
def made(file): return datetime.datetime.now(), uuid.uuid4()
"""
SAVED_WITH_SCALARS = """\
fill:
  None                 after fill()
due:
  ('datetime.date(2030, 1, 2)', "Decimal('0')", <State.NEW: 'new'>) after due()
  ('datetime.date(2030, 1, 2)', "Decimal('1')", <State.NEW: 'new'>) after fill(), due()
made:
  (some str, UUID(int=some int, is_safe=SafeUUID(_value_=None, _name_='u... after made()
"""


@pytest.mark.slow
def test_scalars_match_what_release_0_9_saved_of_them(tmp_path):
    (tmp_path / "mine.answers.txt").write_text(SAVED_WITH_SCALARS)
    check = Check("answers", "all")
    result = run_check(write_check_file(tmp_path, WITH_SCALARS), check)
    assert result.status is Status.PASSED
    assert "  (2030-01-02, Decimal('1'), State.NEW) after fill(), due()" in result.output
    assert "  (some datetime, some UUID) after made()" in result.output
    assert run_check(write_check_file(tmp_path, WITH_SCALARS.replace("2030", "2031")), check).status is Status.WARNING
