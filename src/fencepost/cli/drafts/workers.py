"""Drafts the file of a whole worker for a job queue."""

import re
from collections.abc import Iterator, Sequence
from inspect import Parameter
from pathlib import Path

from fencepost.cli.drafts.classes import (
    Construction,
    Methods,
    constructions,
    import_of,
    methods_of,
    required_parameters,
)
from fencepost.cli.drafts.draft import awaited, creates_schema, function_source, is_async, preamble
from fencepost.cli.drafts.package import Package

EXAMPLES = Path(__file__).with_name("queues")
"""A worker for each of the best-known libraries, under the name of its package."""
LINTER_COMMENT = re.compile(r"  # (type: ignore|noqa).*")

WORKER_WORDS = {"consume", "consumer", "run", "serve", "work", "worker", "workers"}
DECORATORS = ("task", "job", "actor")
HANDLER_PARAMETERS = {"callback", "fn", "func", "function", "handle", "handler", "process"}
ENQUEUING_METHODS = ("enqueue", "put", "push", "submit", "add", "send", "publish")
ENQUEUING_ATTRIBUTES = ("delay", "enqueue", "send", "defer")
"""Of a decorated function. If it has none of them, calling it enqueues the job."""
PAYLOADS = ("job", "job.{}")
"""Where a handler may find what was enqueued."""
LOCATIONS = {"": '"queue.db"', "redis": 'os.environ["REDIS_URL"]', "postgresql": 'os.environ["DATABASE_URL"]'}
JOB = "did({})  # replace this with your job"

DJANGO_BACKEND = re.compile(r"^class (\w+)\(BaseTaskBackend\)", re.MULTILINE)
DJANGO_WORKER = '''\
"""The worker of {package}, a backend of Django's tasks."""

import django
from django.conf import settings
from django.core.management import call_command

from fencepost import did

settings.configure(
    INSTALLED_APPS=["{package}"],
    DATABASES={{"default": {{"ENGINE": "django.db.backends.sqlite3", "NAME": "queue.db"}}}},
    TASKS={{"default": {{"BACKEND": "{backend}"}}}},
    USE_TZ=True,
)
django.setup()
from {framework} import task


@task()
def send_email(job):
    did(job)  # replace this with your job


def make():
    call_command("migrate", verbosity=0)


def put(job):
    send_email.enqueue(job)


def worker():
    call_command("{command}")
'''


def library_worker(package: Package) -> str | None:
    """Return the source of a worker for a queue library, if it is a known one or a backend of Django's tasks."""
    example = EXAMPLES / f"{package.name}.txt"
    if example.exists():
        return _read_example(example)
    commands = [file.stem for file in package.sources if file.parent.name == "commands" and "work" in file.stem]
    for file, source in package.sources.items():
        if commands and package.location and (backend := DJANGO_BACKEND.search(source)):
            module = ".".join(file.relative_to(package.location.parent).with_suffix("").parts)
            return DJANGO_WORKER.format(
                package=package.name,
                backend=f"{module.removesuffix('.__init__')}.{backend[1]}",
                framework="django.tasks" if package.imports("django.tasks") else "django_tasks",
                command=commands[0],
            )
    return None


def is_example(source: str) -> bool:
    """Return whether this is the worker of a known library. It is no guess, and calls none of the user's code."""
    return source in map(_read_example, EXAMPLES.iterdir())


def _read_example(path: Path) -> str:
    return LINTER_COMMENT.sub("", path.read_text(encoding="utf-8"))


def runs_jobs(cls: type) -> bool:
    """Return whether a class of a queue library defines jobs or runs them, rather than only storing them."""
    methods = methods_of(cls)
    return any(name in methods for name in DECORATORS) or bool(_runners(methods))


def workers_for_class(cls: type) -> Iterator[str]:
    """Yield the sources of workers for a class that has a loop for jobs, and a way to give it one."""
    methods = methods_of(cls)
    for runner, handler in _runners(methods).items():
        jobs = _handled_jobs(methods) if handler else _decorated_jobs(methods, Package(cls.__module__))
        for functions in jobs:
            call = awaited(f"queue.{runner}({'handle' if handler else ''})", is_async=is_async(methods[runner]))
            statements = [call]
            if runner.startswith("start") and not is_async(methods[runner]):
                statements.append("threading.Event().wait()  # the workers are threads")
            for construction in constructions(cls):
                if not construction.is_async and "await " not in construction.argument.template:
                    yield _source(cls, construction, [*functions, function_source("worker()", *statements)])


def _runners(methods: Methods) -> dict[str, Parameter | None]:
    """Return the methods that may be a worker's loop, each with its parameter for a handler. One job is no loop."""
    runners: dict[str, Parameter | None] = {}
    for name, method in methods.items():
        words = set(name.split("_"))
        required = required_parameters(method)
        is_loop = bool(words & WORKER_WORDS) and words <= {*WORKER_WORDS, "forever", "loop", "start"}
        if is_loop and len(required) <= 1 and all(parameter.name in HANDLER_PARAMETERS for parameter in required):
            runners[name] = required[0] if required else None
    return runners


def _decorated_jobs(methods: Methods, package: Package) -> Iterator[list[str]]:
    attributes = [f".{name}" for name in ENQUEUING_ATTRIBUTES if package.mentions(rf"def {name}\(|\.{name} = ")]
    for name in DECORATORS:
        if name in methods:
            decorator = f"@queue.{name}" if required_parameters(methods[name]) else f"@queue.{name}()"
            job = f"{decorator}\n{function_source('send_email(job)', JOB.format('job'))}"
            for attribute in [*attributes, ""]:
                yield [job, function_source("put(job)", f"send_email{attribute}(job)")]


def _handled_jobs(methods: Methods) -> Iterator[list[str]]:
    for name in ENQUEUING_METHODS:
        if name in methods and len(required := required_parameters(methods[name])) == 1:
            is_coroutine = is_async(methods[name])
            put = function_source("put(job)", awaited(f"queue.{name}(job)", is_async=is_coroutine))
            for payload in PAYLOADS:
                handler = function_source("handle(job)", JOB.format(payload.format(required[0].name)))
                yield [f"async {handler}" if is_coroutine else handler, put]


def _source(cls: type, construction: Construction, functions: Sequence[str]) -> str:
    installing = [
        awaited(f"queue.{name}()", is_async=is_async(method))
        for name, method in methods_of(cls).items()
        if creates_schema(name) and not required_parameters(method)
    ]
    argument = construction.argument.expression(LOCATIONS[construction.argument.storage])
    parts = [f"queue = {construction.expression(argument)}", *functions]
    if installing:
        parts.append(function_source("make()", *installing))
    body = "\n\n\n".join(parts)
    imports = [f"import {module}" for module in ("os", "threading") if f"{module}." in body]
    imports += ["from fencepost import did", import_of(cls)]
    return f'"""The worker of {cls.__name__}."""\n\n{preamble(imports, construction.argument)}\n\n{body}\n'
