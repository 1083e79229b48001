"""Lists the experiments for a file, runs one, and keeps the database if it fails."""

import re
import shlex
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from random import Random

from chaos import experiments, opening
from chaos.process import Failure
from chaos.sandbox import outside
from chaos.targets import Target, Worker
from chaos.trial import DATABASE_NAME, database_files, new_trial
from fencepost.base.text import holds_secret

DEFAULT_ROUNDS = 5
SERVER_DRIVER = re.compile(rb"^(import|from) (psycopg2?|asyncpg|pg8000|redis)\b", re.MULTILINE)
DEFAULT_RESULTS = Path("fencepost-results")


@dataclass(frozen=True)
class Experiment:
    """An experiment on one file, with all that is needed to repeat it."""

    target: Target
    name: str
    seed: int
    rounds: int
    run: Callable[[], str]
    """Returns a summary, or raises ``Failure``."""

    @property
    def title(self) -> str:
        """The name, made unique across both programs."""
        return f"{self.target.name}: {self.name}"

    def command(self, *options: str) -> str:
        """Return the shell command that runs only this experiment again."""
        arguments = [f"--{self.target.name}", short_path(self.target.file), "-k", self.name]
        return python_command("chaos", *arguments, "--seed", str(self.seed), "--rounds", str(self.rounds), *options)

    def keep_database(self, failure: Failure, results: Path) -> str:
        """Write the files of a failure to a directory of their own. Return a line that says where they are."""
        directory = results / "chaos" / re.sub(r"\W+", "-", f"{self.title} seed {self.seed}").lower()
        if any(map(holds_secret, failure.files.values())):
            return "the database is not kept, because it holds a secret"
        try:
            outside(partial(_write_database, directory, failure.files))
        except OSError as error:
            return f"cannot keep the database: {error}"
        others = "".join(f", with {name}" for name in failure.files if name != DATABASE_NAME)
        return f"database: {short_path(directory / DATABASE_NAME)}{others}"


def _write_database(directory: Path, files: Mapping[str, bytes]) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    for file in database_files(directory):  # the journal of an earlier run would corrupt the new database
        file.unlink()
    for name, content in files.items():
        (directory / name).write_bytes(content)


def experiments_on(target: Target, seed: int, rounds: int = DEFAULT_ROUNDS) -> Iterator[Experiment]:
    """Yield an experiment for every fault hook, and then the other experiments for this program."""

    def experiment(name: str, function: Callable[..., str], *arguments: object) -> Experiment:
        return Experiment(target, name, seed, rounds, partial(function, target, *arguments))

    for operation in target.operations:
        for hook in operation.hooks:
            name = f"SIGKILL {operation.name} at {hook}"
            random = Random(f"{seed} {name}")  # one each, so that an experiment makes the same calls alone
            yield experiment(name, experiments.kill_at_hook, operation, hook, rounds, random)
    yield experiment("SIGKILL while opening a file", opening.kill_while_opening)
    yield experiment("two processes open a file at once", opening.open_concurrently)
    if isinstance(target, Worker):
        yield experiment("two processes claim concurrently", experiments.claim_concurrently)
        yield experiment("a worker dies after sending", experiments.die_after_sending)
    else:
        yield experiment("a client dies before its ACK", experiments.die_before_ack)


def why_untestable(target: Target) -> str | None:
    """Return an error message if a process cannot even import the file and open a database with it."""
    if SERVER_DRIVER.search(target.file.read_bytes()):
        command = shlex.join(["fencepost", "chaos", short_path(target.file)])
        return f"{short_path(target.file)} uses a database server, but the harness needs SQLite; run `{command}`"
    try:
        with new_trial(target) as trial, trial.start_process():
            return None
    except Failure as failure:
        return f"cannot test {short_path(target.file)}: {failure}"


def report(problem: str, calls: Sequence[str]) -> str:
    """Lay out a failure of any part of the harness: the first line of the problem, the calls, and its other lines."""
    headline, *details = problem.split("\n")
    paragraphs = [[headline], [f"    {call}" for call in calls], [f"  {line.strip()}" for line in details]]
    return "\n\n".join("\n".join(lines) for lines in paragraphs if lines)


def python_command(module: str, *arguments: str) -> str:
    """Return the shell command that runs a module in this environment, which need not be activated."""
    return shlex.join([short_path(Path(sys.executable)), "-m", module, *arguments])


def short_path(path: Path) -> str:
    """Return the path relative to the current directory if it is below it, so that it also works in another clone."""
    return str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path)
