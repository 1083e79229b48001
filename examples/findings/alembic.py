"""alembic 1.21: a migration that creates two tables in SQLite."""

import tempfile
from pathlib import Path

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
    op.create_table("mail", sa.Column("id", sa.Integer))
"""
SCRIPTS = tempfile.TemporaryDirectory()
(Path(SCRIPTS.name) / "versions").mkdir()
(Path(SCRIPTS.name) / "env.py").write_text(ENV)
(Path(SCRIPTS.name) / "versions" / "1.py").write_text(MIGRATION)

ALONE = True


def open(path: str) -> Config:
    config = Config()
    config.set_main_option("script_location", SCRIPTS.name)
    config.set_main_option("path_separator", "os")
    config.set_main_option("sqlalchemy.url", f"sqlite:///{path}")
    return config


def upgrade(config: Config) -> None:
    command.upgrade(config, "head")
