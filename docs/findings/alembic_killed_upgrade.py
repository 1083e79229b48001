"""alembic 1.21.0: on SQLite, killing the process during an upgrade makes all later upgrades fail.

What happens:
    If the process is killed during a migration (for example, in a container that starts too slowly), every later
    `alembic upgrade head` fails with "table already exists" until the database is repaired by hand.

Cause:
    On SQLite, each table that a migration creates is committed separately, and the new version is recorded only at the
    end.

Reproduction:
    This script kills an upgrade after it has created the first of two tables, and then runs the upgrade twice more.

Suggested fix:
    Have `alembic init` generate the following for SQLite: `transactional_ddl=True`, and the two SQLAlchemy event
    handlers that emit a real BEGIN (`isolation_level = None` on "connect", and `exec_driver_sql("BEGIN")` on "begin").
    This combination was tested and fixes the problem.

Related:
    Users have run into this in #1553.
"""

import multiprocessing
import pathlib
import sqlite3
import tempfile

from alembic import command
from alembic.config import Config

ENV = """
from alembic import context
from sqlalchemy import create_engine

with create_engine(context.config.get_main_option("sqlalchemy.url")).connect() as connection:
    context.configure(connection=connection)
    with context.begin_transaction():
        context.run_migrations()
"""
MIGRATION = """
import sqlalchemy as sa
from alembic import op

revision, down_revision = "1", None

def upgrade():
    op.create_table("user", sa.Column("id", sa.Integer))
    op.execute("CREATE TABLE numbers AS WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n LIMIT 5000000")
"""


def upgrade(directory):
    config = Config()
    config.set_main_option("script_location", f"{directory}/scripts")
    config.set_main_option("path_separator", "os")
    config.set_main_option("sqlalchemy.url", f"sqlite:///{directory}/app.db")
    command.upgrade(config, "head")


if __name__ == "__main__":
    directory = pathlib.Path(tempfile.mkdtemp())
    (directory / "scripts" / "versions").mkdir(parents=True)
    (directory / "scripts" / "env.py").write_text(ENV)
    (directory / "scripts" / "versions" / "1.py").write_text(MIGRATION)
    con = sqlite3.connect(directory / "app.db", timeout=60)
    process = multiprocessing.Process(target=upgrade, args=(directory,))
    process.start()
    while not con.execute("SELECT count(*) FROM sqlite_master WHERE name = 'user'").fetchone()[0]:
        pass
    process.kill()
    process.join()
    for _ in range(2):
        try:
            upgrade(directory)
            print("upgraded")
        except Exception as error:
            print(str(error).splitlines()[0])
