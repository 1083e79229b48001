"""``interleave`` finds a race that needs one preemption, however many schedules the other races have."""

import pytest

from fencepost.gate.explored import is_pair
from fencepost.gate.runner import Check, Status
from fencepost.gate.techniques.interleave.technique import MAX_SCENARIOS
from tests.gate.techniques.support import assert_passed, check_source, difference

# Each new handle prepares the database in its first call. The bug needs a post that has a comment.
BLOG = """
import functools, sqlite3

SCHEMA = '''
PRAGMA journal_mode = WAL;
CREATE TABLE IF NOT EXISTS posts (name PRIMARY KEY);
CREATE TABLE IF NOT EXISTS comments (post PRIMARY KEY, text);
CREATE INDEX IF NOT EXISTS by_text ON comments (text);
'''

class _Blog(sqlite3.Connection):
    @functools.cached_property
    def cursor_with_tables(self):
        return self.executescript(SCHEMA)

def open(path):
    return sqlite3.connect(path, factory=_Blog)

def publish(blog, name=("a", "b")):
    with blog:
        blog.cursor_with_tables.execute("INSERT OR IGNORE INTO posts VALUES (?)", (name,))

def comment(blog, name=("a", "b")):
    with blog:
        blog.cursor_with_tables.execute("INSERT OR IGNORE INTO comments VALUES (?, 'nice')", (name,))

def remove(blog, name=("a", "b")):
    with blog:
        blog.cursor_with_tables.execute("DELETE FROM posts WHERE name = ?", (name,))
        blog.execute("DELETE FROM comments WHERE post = ?", (name,))

def show(blog, name=("a", "b")):
    with blog:
        cursor = blog.cursor_with_tables  # the fix goes here
        if cursor.execute("SELECT 1 FROM posts WHERE name = ?", (name,)).fetchall():
            return cursor.execute("SELECT text FROM comments WHERE post = ?", (name,)).fetchall()
"""
FIXED_BLOG = BLOG.replace("  # the fix goes here", ".execute('BEGIN')")
WRITES_IN_EACH_FIRST_CALL = "SCHEMA += 'PRAGMA user_version = 1;' * 2\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seed", "suffix"), [(1, ""), (2, ""), (3, WRITES_IN_EACH_FIRST_CALL)], ids=["1", "2", "writes"]
)
def test_a_read_that_is_torn_only_in_a_later_scenario_is_found(seed, suffix, tmp_path):
    result = check_source(tmp_path, BLOG + suffix, Check("interleave", "show", seed))
    assert result.status is Status.FAILED
    assert "returned []; expected [('nice',)] or None" in difference(result)


@pytest.mark.slow
@pytest.mark.timeout(900)  # it can take more than the default five minutes on a busy machine
def test_each_chosen_scenario_gets_all_schedules_with_one_preemption(tmp_path):
    result = check_source(
        tmp_path, FIXED_BLOG + WRITES_IN_EACH_FIRST_CALL, Check("interleave", "show", seed=1, effort=0.5)
    )
    assert_passed(result)
    pairs = [race for race in result.explored if is_pair(race.workload)]
    assert len({race.scenario for race in pairs}) == MAX_SCENARIOS / 2
    assert all(race.is_complete or race.preemption_bound for race in pairs)
    assert not all(race.is_complete for race in pairs)
