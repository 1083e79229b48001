import enum
import os
from datetime import UTC, datetime

from sqlalchemy import ForeignKey
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

# asyncpg refuses a time zone for a column without one, whereas SQLite ignores it.
NOW = datetime(2030, 1, 1, tzinfo=None if "POSTGRES_URL" in os.environ else UTC)


class Base(DeclarativeBase):
    pass


class Plan(enum.Enum):
    FREE = 1
    PAID = 2


class Branch(Base):
    __tablename__ = "branch"
    id: Mapped[int] = mapped_column(primary_key=True)


class Account(Base):
    __tablename__ = "account"
    id: Mapped[int] = mapped_column(primary_key=True)
    balance: Mapped[int]
    plan: Mapped[Plan] = mapped_column(default=Plan.FREE)
    branch_id: Mapped[int | None] = mapped_column(ForeignKey("branch.id"))
    changed: Mapped[datetime | None] = mapped_column(onupdate=NOW)
