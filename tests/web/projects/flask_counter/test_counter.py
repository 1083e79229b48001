"""Each run selects some of these tests, since the first and the last disturb it."""

import os
import signal
import sys
from pathlib import Path

from counter import Base, Counter, Session, app
from sqlalchemy import create_engine


def test_killing_the_service() -> None:
    pid = os.getpid()
    (service,) = map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split())
    os.kill(service, signal.SIGKILL)
    os.waitid(os.P_PID, service, os.WEXITED | os.WNOWAIT)


def test_counting() -> None:
    engine = create_engine("sqlite://")
    Base.metadata.create_all(engine)
    Session.configure(bind=engine)
    with Session.begin() as session:
        session.add(Counter(id=1, value=0))
    assert app.test_client().post("/count").status_code == 200


def test_nothing_of_fencepost_is_imported() -> None:
    assert "fencepost" not in sys.modules


def test_pressing_ctrl_c() -> None:
    raise KeyboardInterrupt
