"""A whole worker as a system: what its file says, and the program that runs it without Fencepost."""

import inspect
import math
import os
import shlex
import shutil
import signal
import sys
from pathlib import Path
from typing import Any

from fencepost.errors import NoSystem
from fencepost.model.base import Model
from fencepost.program import deployment, inside, network
from fencepost.program.needs import brought

PROMISES = {"at least once": (1, math.inf), "at most once": (0, 1), "exactly once": (1, 1)}
"""How often a job may be done."""
SITE = """from fencepost.program.inside import *
from fencepost.storage.sqlite import watch_connections
from fencepost.system import clock  # it imports time_machine quickly
from fencepost.chaos.idle import Waits, follow
watch_connections(None, sets_time=True)
follow(Waits(os.path.dirname(__file__)))
"""
SCRIPT = """if __name__ == 'sitecustomize':  # as each process of the worker starts
    begin(str(Path(__file__).with_name('{0}.py')), [], {drivers})
else:
    os.chdir(folder := Path(tempfile.mkdtemp()))
    Path('sitecustomize.py').write_text(Path(__file__).read_text())
    Path('{0}.py').write_text(FILE)
    with Deployment(folder, {0!r}, [*map(os.path.expandvars, {1})], {2}, {3}) as run:
        assert run.put({jobs!r}), f'see the log in {{folder}}'
        {steps}
        print('done:', ', '.join(f"{{job}} {{run.count['did ' + job]}} x" for job in {jobs!r}))"""


class Jobs(Model):
    """Takes the place of a model: a worker is judged by what its jobs have done. It works in the folder ``home``.

    An undisturbed run tells the rest. ``places``: each with the techniques that have something to do there. ``words``:
    what is stored only while a job is not done. ``usual_s``: how long a new worker needs for the jobs. ``sets_up``:
    the import of the file works on a new storage only, as it makes the tables without asking whether they are there.
    """

    def __init__(self, subject: Any, home: Path, storage: Any) -> None:
        self.subject, self.home, self.storage, path = subject, home, storage, Path(subject.__file__)
        self.places, self.words, self.usual_s, self.sets_up = dict[str, list[str]](), list[str](), 0.0, False
        techniques, promise = [*deployment.EVENTS, "together"], getattr(subject, "PROMISE", {})
        given = promise if isinstance(promise, dict) else dict.fromkeys(techniques, promise)
        self.promises = dict.fromkeys(techniques, "at least once") | given
        lease_s, stop = getattr(subject, "LEASE_S", 3600), getattr(subject, "STOP", signal.SIGTERM)
        effects, command = getattr(subject, "EFFECTS", ()), getattr(subject, "WORKER", "python")
        plain = isinstance(effects, list | tuple | set) and all(map(inspect.isfunction, effects))
        choices = ", ".join(map(repr, PROMISES))
        for is_right, mistake in (
            (hasattr(subject, "put"), "it defines no put(job), which puts a job in"),
            *((each in techniques, f"PROMISE: there is no technique {each}") for each in given),
            *((str(each) in PROMISES, f"PROMISE is one of {choices}, not {each!r}") for each in given.values()),
            (plain and not any(each.__closure__ for each in effects), "EFFECTS is a list of plain functions"),
            (isinstance(lease_s, int | float) and 0 <= lease_s < 1e9, "LEASE_S is a number of seconds"),
            (stop in [*signal.Signals], "STOP is a signal, such as signal.SIGINT"),
            (isinstance(command, str) and command.strip(), "WORKER is a command, such as 'rq worker'"),
        ):
            if not is_right:
                raise NoSystem(f"{path.name}: {mistake}")
        self.folders = [str(path.parent), os.getcwd()]
        self.settings = path.stem, self._command(command) if hasattr(subject, "WORKER") else [], lease_s, int(stop)
        self.drivers = ", ".join(f"in_{name}" for name in storage.drivers if name != "asyncpg" or name in sys.modules)
        self.site = f"{SITE}begin({str(path)!r}, {sys.path}, {self.drivers})"
        os.environ["PYTHONPATH"] = f"{Path(__file__).parents[2]}:{os.environ.get('PYTHONPATH', '')}"
        if os.environ.pop("PYTHONDONTWRITEBYTECODE", ""):  # as in many containers: each start would take seconds
            os.environ["PYTHONPYCACHEPREFIX"] = str(home.with_name("compiled"))

    def _command(self, text: str) -> list[str]:
        """With whole paths, as it runs in another folder; the commands of this Python come first."""
        from importlib.metadata import entry_points  # noqa: PLC0415 - it takes long, and few need it

        os.environ["PATH"] = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        words, python = shlex.split(text), Path(sys.executable).name
        for number, word in enumerate(words[:2]):
            words[number] = next(filter(os.path.isfile, (os.path.join(each, word) for each in self.folders)), word)
        if words[0].startswith("python") or (words[0].endswith(".py") and os.path.isfile(words[0])):
            words[: words[0].startswith("python")] = [python]
        elif not shutil.which(words[0]):
            raise NoSystem(f"WORKER: {words[0]} is neither a command that is installed nor a file")
        ours = not {"-I", "-E", "-S"} & {*words[1:3]} if words[0] == python else entry_points(name=words[0])
        if getattr(self.subject, "EFFECTS", ()) and not ours:
            raise NoSystem("WORKER must be a command of this Python: in another one, the EFFECTS would be real")
        return words

    def script(self, jobs: str, *steps: str) -> list[str]:
        """A program that puts in these jobs and takes these steps; the user's file is in it."""
        text = inspect.getsource(self.subject).replace("from fencepost import did", "from sitecustomize import did")
        file = f"r'''{text}'''" if "'''" not in text else repr(text)
        name, command, *more = self.settings
        words = str(command).replace(os.environ.get("REDIS_URL", "$REDIS_URL"), "$REDIS_URL")
        lines = "\n        ".join(steps)
        main = SCRIPT.format(name, words, *more, drivers=self.drivers, jobs=jobs, steps=lines).splitlines()
        server = "".join(f", and {each} of an empty database" for each in [*self.storage.environment(self.home)][:1])
        head = [f"# Save this as a file. It needs the packages psutil and time-machine{server}.", "import tempfile"]
        tools = brought([network, inside, deployment], [*main, "call, did"])
        return [*head, *tools, *f"FILE = {file}".splitlines(), *main]
