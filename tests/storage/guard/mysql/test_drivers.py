"""The MySQL drivers that connect in C. They need a compiler to install, so only ``tox run -e mysql`` runs this."""

import pytest

from tests.storage.guard.support import EXIT_UNKNOWN, NOTES_IN_FILES, check, listener


@pytest.mark.parametrize(
    "code",
    [
        "import MySQLdb; MySQLdb.connect('127.0.0.1', 'me', '', 'shop', PORT)",
        "import mariadb; mariadb.connect(host='127.0.0.1', port=PORT)",
        "import mysql.connector; mysql.connector.CMySQLConnection(host='127.0.0.1', port=PORT)",
    ],
)
def test_a_mysql_server_is_refused(code, tmp_path):
    with listener() as (port, _):
        run = check(tmp_path, f"PORT = {port}\n{code}\n{NOTES_IN_FILES}")
    assert run.returncode == EXIT_UNKNOWN
    assert f"mine.py:2: refused a connection to MySQL at 127.0.0.1:{port}" in run.stdout
