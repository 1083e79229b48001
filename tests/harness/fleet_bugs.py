"""Bugs that need several processes, a kill or a lock. Each is a list of replacements in one of the shipped programs."""
# ruff: noqa: E501, ISC004, S608 - source code, in pieces

from pathlib import Path

from chaos.targets import PROJECT_ROOT

COMMIT = 'con.execute("ROLLBACK" if con.total_changes == before else "COMMIT")'
INITIALIZE = "        _initialize(con)\n"
FINISH = "status = finish(con, ticket, outcome, second_ms, delay_ms)"


def _again(condition: str) -> list[tuple[str, str]]:
    lines = ["try:", f"    {COMMIT}", "except sqlite3.OperationalError:", f"    if not ({condition}): raise"]
    return [(COMMIT, "\n        ".join([*lines, "    result = body()", '    con.execute("COMMIT")']))]


BUGS = {
    "worker": {
        "frees_the_leases": [
            ('    # The "./" prefix', '    has_crashed = os.path.exists(f"{name}-journal")\n    # The "./" prefix'),
            (
                INITIALIZE,
                f"{INITIALIZE}        if has_crashed:\n"
                """            con.execute("UPDATE jobs SET lease_until = 1 WHERE status = 'leased'")\n""",
            ),
        ],
        "repeats_each_body": _again("True"),
        "repeats_the_claim": _again('body.__name__ == "lease"'),
        "chooses_before_the_lock": [
            (
                "    def lease() -> dict",
                '    row = _row(con, _FIRST_DUE, {"now_ms": now_ms})\n\n    def lease() -> dict',
            ),
            ('        row = _row(con, _FIRST_DUE, {"now_ms": now_ms})\n        if', "        if"),
        ],
        "checks_the_ticket_before_the_lock": [
            (
                "    def settle() -> str | bool:\n        row = _row(con, _HELD, held)\n",
                "    row = _row(con, _HELD, held)\n\n    def settle():\n",
            )
        ],
        "looks_for_a_duplicate_before_the_lock": [
            (
                '    def insert() -> bool:\n        known = _row(con, "SELECT qty FROM jobs WHERE id = :id", job)\n',
                '    known = _row(con, "SELECT qty FROM jobs WHERE id = :id", job)\n\n    def insert():\n',
            ),
            ("INSERT INTO jobs", "INSERT OR REPLACE INTO jobs"),
        ],
        "takes_a_lock_error_for_done": [
            (FINISH, f'try:\n        {FINISH}\n    except sqlite3.OperationalError:\n        status = "done"')
        ],
        "deletes_the_journal": [
            (
                '    # The "./" prefix',
                '    with contextlib.suppress(OSError):\n        os.remove(f"{name}-journal")\n    # The "./" prefix',
            )
        ],
        "leaves_a_lock_file": [
            (
                "    return _write(con, settle, fault)",
                '    lock = _directory_of(con) + b"lock"\n'
                '    while os.path.exists(lock):\n        __import__("time").sleep(0.01)\n'
                '    open(lock, "w").close()\n'
                "    try:\n        return _write(con, settle, fault)\n"
                "    finally:\n        with contextlib.suppress(OSError):\n            os.remove(lock)",
            )
        ],
        "commits_the_claim_early": [
            ('        _reach(fault, "after-claim")', '        con.executescript("BEGIN"); _reach(fault, "after-claim")')
        ],
        "forgets_to_count_a_takeover": [('"attempt": attempts + 1', '"attempt": 1')],
    },
    "client": {
        "acknowledges_early": [
            (
                "await _send(writer, consume_line(con, line, fault), timeout)",
                'await _send(writer, b"ACK %d\\n" % parse_line(line)[0], timeout); consume_line(con, line, fault)',
            )
        ],
        "repairs_the_total": [
            (
                INITIALIZE,
                f'{INITIALIZE}        total = _row(con, "SELECT coalesce(sum(delta), 0) FROM ledger")[0]\n'
                '        if total != _checkpoint(con)[1]:\n            con.execute("UPDATE checkpoint SET total = ?", [total])\n',
            )
        ],
        "reads_the_cursor_before_the_lock": [
            (
                "    if fresh := _write(con, lambda: _apply(con, seq, delta, fault)):",
                "    last, _ = _checkpoint(con)\n    if fresh := _write(con, lambda: _apply(con, seq, delta, fault, last)):",
            ),
            (
                "fault: _Fault | None) -> bool:\n    last, _ = _checkpoint(con)\n",
                "fault: _Fault | None, last: int) -> bool:\n",
            ),
            ("INSERT INTO ledger", "INSERT OR REPLACE INTO ledger"),
        ],
        "commits_the_total_alone": [
            ('_reach(fault, "after-total")', 'con.executescript("BEGIN IMMEDIATE"); _reach(fault, "after-total")')
        ],
    },
}


def broken(program: str, bug: str, directory: Path) -> Path:
    source = (PROJECT_ROOT / f"{program}.py").read_text()
    for old, new in BUGS[program][bug]:
        assert source.count(old) == 1, old
        source = source.replace(old, new)
    file = directory / f"{bug}.py"
    file.write_text(source)
    return file
