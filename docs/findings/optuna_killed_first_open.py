"""optuna 5.1.0: killing RDBStorage while it initializes a SQLite file eventually makes the study impossible to open.

What happens:
    The next `create_study(..., load_if_exists=True)` adds a second study with the same name. From then on, every start
    raises "Multiple rows were found when one or none was required".

Cause:
    RDBStorage creates the `studies` table and then its unique index. If the process is killed between the two, the
    index is never created.

Reproduction:
    This script kills a process at a random time while it creates a study in a new file, and then opens the study twice.
    It repeats this until opening fails.

Suggested fix:
    Create missing indexes at startup with `index.create(engine, checkfirst=True)`.
"""

import os
import random
import signal
import tempfile
import time
from functools import partial

import optuna

open_study = partial(optuna.create_study, study_name="study", load_if_exists=True)
open_study(storage="sqlite:///:memory:")  # trigger lazy imports before forking
for attempt in range(1, 5000):
    url = f"sqlite:///{tempfile.mkdtemp()}/study.db"
    if (pid := os.fork()) == 0:
        open_study(storage=url)
    time.sleep(random.uniform(0, 0.05))
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)
    try:
        open_study(storage=url)
        open_study(storage=url)
    except optuna.exceptions.StorageInternalError as error:
        raise SystemExit(f"attempt {attempt}: after the kill, opening the study fails: {error.__cause__}")
