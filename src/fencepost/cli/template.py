"""``fencepost try``: writes the template of a check file, or the example worker of a queue library.

Everything follows from the name on the command line. The code that it names is neither imported nor read.
"""

import keyword
import re
import textwrap
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from fencepost.base.errors import ConfigError
from fencepost.cli.options import TemplateOptions
from fencepost.gate.target.source import PLACEHOLDER
from fencepost.model.queues.features import declared_roles
from fencepost.model.queues.roles import Role

WORKER_EXAMPLES = Path(__file__).with_name("worker_examples")
"""A worker for each of the best-known libraries, under the name of its package."""
LINTER_COMMENT = re.compile(r"  # (type: ignore|noqa).*")
COMMENT_WIDTH = 88

OPEN = """\
# Return the object to test, and make it keep all of its data at `path`, a str.
# With STORAGE = "postgresql" or "redis" in this file, that is the URL of a server.
def open(path):
    {body}"""

STORE = '''\
"""A check file for {subject}. Replace each {todo} line with your code."""

{imports}


{open}


# Every other function is an operation: rename these two, and add more. Each gets what
# open() returns, and example values for its type hints.
def write(handle, key: str, value: int):
    {todo}  # change the data, as in: handle.set(key, value)


def read(handle, key: str):
    {todo}  # return what was written, as in: return handle.get(key)
'''

QUEUE = '''\
"""A check file for {subject}. Replace each {todo} line with your code."""

{imports}

MODEL = QueueGuarantees()


{open}


{roles}


# Optional: if a job can be delayed, take delay_s. The delays are then checked, too.
# def put(queue, job, delay_s=(0, 300)): ...
#
# Optional: a default that is a tuple offers values to try, on open() and on any role.
# def open(path, limit=(0, 1)): ...
#
# Optional: any further function whose second parameter is `ticket` is checked, too.
# def reject(queue, ticket): ...
'''

WORKER_STEPS = """\
to check your own worker:
  - put your job in place of did(job), and call did(job) in place of its irreversible effect
  - use the settings of your own worker
  - state the guarantee in PROMISE, unless it is "at least once"
  - set LEASE_S to the seconds after which the job of a dead worker is available again, unless that is under an hour"""


@dataclass(frozen=True)
class Subject:
    """The code to check. Both names may have dots."""

    module: str = ""
    """Empty for a queue that the user has not named."""
    cls: str = ""

    @classmethod
    def parse(cls, name: str) -> Self:
        module, colon, class_name = name.partition(":")
        words = module.split(".") + (class_name.split(".") if colon else [])
        if module.endswith(".py") or not all(word.isidentifier() and not keyword.iskeyword(word) for word in words):
            raise ConfigError(
                f"invalid name {name!r}; expected MODULE or MODULE:CLASS as in an import,"
                " such as shop.orders or diskcache:Cache"
            )
        return cls(module, class_name)

    def __str__(self) -> str:
        return self.cls or self.module or "queue"

    @property
    def check_file(self) -> Path:
        return Path(f"check_{str(self).rpartition('.')[2].lower()}.py")

    @property
    def import_line(self) -> str:
        if self.cls:
            return f"from {self.module} import {self.cls.partition('.')[0]}"
        return f"import {self.module}" if self.module else ""

    @property
    def open_function(self) -> str:
        if self.cls:
            return OPEN.format(body=f"return {self.cls}(path)")
        example = f"{self.module}.connect" if self.module else "Queue"
        return OPEN.format(body=f"{PLACEHOLDER}  # as in: return {example}(path)")


def run(options: TemplateOptions) -> int:
    if options.name is None:
        subject = Subject()
    elif not options.queue and (library := _known_library(options.name)):
        _write_worker(library)
        return 0
    else:
        subject = Subject.parse(options.name)
    path = subject.check_file
    _create(path, queue_template(subject) if options.queue else store_template(subject))
    print(f"wrote {path}; replace each {PLACEHOLDER} line in it, then run: fencepost gate {path}")
    if library := _known_library(subject.module.partition(".")[0]):
        print(f"to check a whole worker of {library} instead, run: fencepost try {library}")
    return 0


def store_template(subject: Subject) -> str:
    """Return the template for any code that keeps data. It needs no model."""
    return STORE.format(subject=subject, imports=subject.import_line, open=subject.open_function, todo=PLACEHOLDER)


def queue_template(subject: Subject) -> str:
    """Return the template for ``QueueGuarantees``."""
    return QUEUE.format(
        subject=f"the lease queue {subject}" if subject.module else "a lease queue",
        imports=f"from fencepost import QueueGuarantees\n{subject.import_line}".strip(),
        open=subject.open_function,
        roles="\n\n\n".join(map(_role_section, declared_roles())),
        todo=PLACEHOLDER,
    )


def _role_section(role: Role) -> str:
    """Return the contract of a role, and its function. That of an optional role is commented out."""
    signature = f"def {role}({', '.join(role.takes.value)}):"
    if role.is_required:
        contract = role.contract[0].upper() + role.contract[1:]
        return f"{_comment(contract)}\n{signature}\n    {PLACEHOLDER}  # as in: {role.example}"
    return f"{_comment(f'Optional: {role.contract}')}\n# {signature}\n#     {role.example}"


def _comment(text: str) -> str:
    return textwrap.fill(text, COMMENT_WIDTH, initial_indent="# ", subsequent_indent="# ")


def _known_library(name: str) -> str | None:
    """Return the package of the library with this name, if it has an example. PyPI may spell it with hyphens."""
    package = name.replace("-", "_")
    return package if package in {example.stem for example in WORKER_EXAMPLES.iterdir()} else None


def _write_worker(library: str) -> None:
    path = Subject(library).check_file
    example = (WORKER_EXAMPLES / f"{library}.txt").read_text(encoding="utf-8")
    _create(path, LINTER_COMMENT.sub("", example))
    print(f"wrote {path}, an example of a worker of {library}", WORKER_STEPS, sep="\n")
    print(f"then run: fencepost gate {path}")


def _create(path: Path, text: str) -> None:
    try:
        with path.open("x", encoding="utf-8") as file:
            file.write(text)
    except FileExistsError:
        raise ConfigError(f"{path} already exists; delete or rename it to get a new one") from None
