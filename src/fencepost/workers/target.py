"""A whole worker as a system: what its file says, and the program that runs it without Fencepost."""

import math
import os
import shlex
import shutil
import signal
import sys
from importlib.util import decode_source
from pathlib import Path
from typing import Any

from fencepost.errors import ConfigError
from fencepost.guard.environment import URL_VARIABLES
from fencepost.guard.rules import guard
from fencepost.model.base import Model
from fencepost.program import deployment, effects, inside
from fencepost.reproducer.standalone import runtime_source
from fencepost.target.options import Options

PROMISES = {"at least once": (1, math.inf), "at most once": (0, 1), "exactly once": (1, 1)}
"""How often a job may be done."""
SITE = """from fencepost.guard import install_in_worker
install_in_worker({storage!r}, owns_server={owns_server})
from fencepost.guard.imports import when_imported
from fencepost.program.inside import *
from fencepost.drivers.sqlite import watch_connections
from fencepost.drivers import clock  # it imports time_machine quickly
from fencepost.workers.time_warp import Waits, follow
watch_connections(None, sets_time=True)
follow(Waits(os.path.dirname(__file__)))
{late_drivers}
begin({file!r}, {path}, {drivers}, package={package!r})"""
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
        options = Options(subject)
        options.effects()
        lease_s, stop = options.seconds("LEASE_S", 3600) or 0, getattr(subject, "STOP", signal.SIGTERM)
        command = getattr(subject, "WORKER", "python")
        choices = ", ".join(map(repr, PROMISES))
        for is_right, mistake in (
            (hasattr(subject, "put"), "it defines no put(job), which puts a job in"),
            *((each in techniques, f"PROMISE: there is no technique {each}") for each in given),
            *((str(each) in PROMISES, f"PROMISE is one of {choices}, not {each!r}") for each in given.values()),
            (lease_s < 1e9, "LEASE_S must be a number of seconds below 1e9"),
            (stop in [*signal.Signals], "STOP is a signal, such as signal.SIGINT"),
            (isinstance(command, str) and command.strip(), "WORKER is a command, such as 'rq worker'"),
        ):
            if not is_right:
                raise ConfigError(f"{path.name}: {mistake}")
        self.folders = [str(path.parent), os.getcwd()]
        self.settings = path.stem, self._command(command) if hasattr(subject, "WORKER") else [], lease_s, int(stop)
        self.drivers = ", ".join(f"in_{name}" for name in storage.drivers if name != "asyncpg" or name in sys.modules)
        imports_asyncpg_later = "asyncpg" in storage.drivers and "asyncpg" not in sys.modules
        self.site = SITE.format(
            storage=guard.storage.text if storage.kind and guard.storage else "",
            owns_server=getattr(storage, "is_ours", False),
            late_drivers="when_imported('asyncpg', lambda _: in_asyncpg())" if imports_asyncpg_later else "",
            file=str(path),
            path=sys.path,
            drivers=self.drivers,
            package=subject.__package__,
        )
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
            raise ConfigError(f"WORKER: {words[0]} is neither a command that is installed nor a file")
        ours = not {"-I", "-E", "-S"} & {*words[1:3]} if words[0] == python else entry_points(name=words[0])
        if getattr(self.subject, "EFFECTS", ()) and not ours:
            raise ConfigError("WORKER must be a command of this Python: in another one, the EFFECTS would be real")
        return words

    def script(self, jobs: str, *steps: str) -> list[str]:
        """A program that puts in these jobs and takes these steps; the user's file is in it."""
        text = decode_source(Path(self.subject.__file__).read_bytes())
        text = text.replace("from fencepost import did", "from sitecustomize import did")
        file = f"r'''{text}'''" if "'''" not in text else repr(text)
        name, command, *more = self.settings
        words = str(command)
        for variable in URL_VARIABLES.values():
            words = words.replace(os.environ.get(variable) or f"${variable}", f"${variable}")
        lines = "\n        ".join(steps)
        main = SCRIPT.format(name, words, *more, drivers=self.drivers, jobs=jobs, steps=lines).splitlines()
        server = f", and {URL_VARIABLES[self.storage.kind]} of an empty database" if self.storage.kind else ""
        head = [f"# Save this as a file. It needs the packages psutil and time-machine{server}.", "import tempfile"]
        tools = runtime_source([effects, inside, deployment], [*main, "call, did"])
        return [*head, *tools, *f"FILE = {file}".splitlines(), *main]
