"""Guesses from names how to open a lease queue, and which calls fill the roles of ``QueueGuarantees``."""

import dis
import inspect
import itertools
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from inspect import Parameter
from types import ModuleType

from fencepost.cli.drafts.classes import Construction, constructions, drafts_with
from fencepost.cli.drafts.draft import (
    NON_BLOCKING_ARGUMENTS,
    PLACEHOLDER,
    Draft,
    Method,
    awaited,
    creates_schema,
    function_source,
    is_async,
)
from fencepost.cli.drafts.examples import examples, is_required, options_of, parameters_of
from fencepost.cli.drafts.linking import KEY_FIELDS, is_same_name
from fencepost.cli.drafts.modules import drafts_for_module
from fencepost.cli.drafts.package import Package
from fencepost.cli.drafts.storages import StorageArgument, server_of
from fencepost.gate.target.source import WORD
from fencepost.model.queues.roles import ACK, CLAIM, EXTEND, NACK, PUT, SWEEP, VAGUE_ACKS, Role

GUESSED_ROLES = (PUT, CLAIM, ACK, NACK, EXTEND, SWEEP)
"""The roles for which a draft has an experiment. Any other stays as the template has it."""

HANDLE = "queue"
LEASE_S = 30
MAX_CALLS = 16  # to try for one method; enough for two parameters, and a ticket with four parts

CLEAR_CLAIMS = {"claim", "dequeue", "lease", "reserve"}
FILLERS = {"as", "change", "item", "job", "lease", "mark", "message", "next", "one", "set", "task", "timeout"}
"""The words that a name may have besides its verb, as in ``claim_next_job``. That of a sweeper may have any."""
LEASE_WORDS = {"ack", "acknowledge", "claim", "heartbeat", "lease", "nack", "requeue", "visibility", "vt"}
QUEUE_NAME = re.compile(r"queue|que\b|mq|broker", re.IGNORECASE)  # but not "request" or "query"

URL_NAMES = {"conn_string", "connection_string", "conninfo"}
PAYLOADS = ("job", "{'name': job}", "job.encode()")
PAYLOAD_WORDS = {"body", "data", "message", "payload"}
DURATION_WORDS = {"age", "delay", "duration", "lease", "seconds", "timeout", "ttl", "visibility", "vt"}
FENCE_WORDS = {"attempt", "id", "owner", "receipt", "token", "worker"}
WORKER_NAME = "'w'"
VALUES = {
    WORKER_NAME: {"consumer", "owner", "worker"},  # as in claim(worker_id)
    "'jobs'": {"channel", "qname", "queue", "topic"},  # as in send(queue_name, message)
    "'text'": {"error", "reason", "result"},  # as in fail(job, error)
    "1": {"batch", "limit"},  # as in claim(batch_size)
}

Parts = Mapping[str, str]
"""For each part of a ticket, the source that selects it and its name, such as ``{"": "", "[0].id": "id"}``."""


def drafts_with_openers(subject: type | ModuleType) -> Iterator[Draft]:
    """Yield the ordinary drafts for their ``open``, adapted to the ways in which queues create their tables."""
    if not isinstance(subject, type):
        for draft in drafts_for_module(subject):
            if draft.argument.is_connection and (opener := _own_opener(subject)):
                yield replace(draft, opener=opener, argument=StorageArgument("path", storage=draft.argument.storage))
            yield draft
        return
    parameters = [each for each in parameters_of(subject) if each.kind != Parameter.VAR_KEYWORD]
    server = server_of(Package(subject.__module__))
    urls = [StorageArgument(each.name, storage=server) for each in parameters if server and each.name in URL_NAMES]
    by_url = [Construction(subject.__name__, parameters, url, is_async=False) for url in urls]
    # As in Queue(dsn, create_table=False).
    flags = [each.name for each in parameters if each.default is False and creates_schema(each.name)]
    for construction in by_url or constructions(subject):
        for draft in drafts_with(subject, [construction]):
            draft.offered += _assigned_claims(subject)
            if flags and construction.callee == subject.__name__ and not draft.setup:
                call = construction.expression(construction.argument.expression()).removesuffix(")")
                draft.imports.append("import fencepost")
                draft.setup = "@fencepost.setup\n" + function_source("_install(path)", f"{call}, {flags[0]}=True)")
            yield draft


def _assigned_claims(cls: type) -> list[Method]:
    """Return the claims that only an instance has, as after ``self.pop = self._choose_pop()`` in its constructor."""
    constructor = inspect.getattr_static(cls, "__init__")
    instructions = dis.get_instructions(constructor) if inspect.isfunction(constructor) else ()
    names = {each.argval for each in instructions if each.opname == "STORE_ATTR"}
    # `self.lease = 30` is a setting.
    return [Method(HANDLE, name, [], HANDLE) for name in CLAIM.verbs if name in names and name != "lease"]


def _own_opener(module: ModuleType) -> str:
    """Return an ``open`` that calls a function such as ``open_queue(path)``, or an empty string if there is none."""
    for name, value in vars(module).items():
        is_opener = inspect.isfunction(value) and name.partition("_")[0] in ("connect", "open")
        if is_opener and sum(map(is_required, parameters_of(value))) == 1:
            call = awaited(f"{module.__name__}.{name}(path)", is_async=is_async(value))
            return function_source("open(path)", f"return {call}")
    return ""


def methods_for(role: Role, draft: Draft) -> list[Method]:
    """Return the methods whose names and parameters fit a role."""
    found = []
    for verb, method in itertools.product(role.verbs, draft.offered):
        words = _words(method.name)
        is_named = verb in words and (role is SWEEP or words <= {verb, *FILLERS})
        if is_named and _can_fill(role, method, draft) and method not in found:
            found.append(method)
    return found


def may_be_lease_queue(draft: Draft) -> bool:
    """Return whether an experiment is worthwhile, as for a class with ``put(item)``, ``pop()`` and ``delete(id)``."""
    return all(methods_for(role, draft) for role in GUESSED_ROLES if role.is_required)


def is_surely_lease_queue(draft: Draft) -> bool:
    """Return whether the names are evidence enough, as with ``complete`` in a ``Queue``, or beside a ``claim``."""
    names = [method.name for method in draft.offered]
    names += [parameter.name for method in draft.offered for parameter in method.parameters]
    signs = [
        any(_words(method.name).isdisjoint(VAGUE_ACKS) for method in methods_for(ACK, draft)),
        any(_words(name) & LEASE_WORDS for name in names),
        QUEUE_NAME.search(draft.name) is not None,
    ]
    return may_be_lease_queue(draft) and sum(signs) >= 2


def calls_for(role: Role, draft: Draft, parts: Parts) -> Iterator[str]:
    """Yield the source of each call for a role, such as ``queue.done(ticket.id)``. It may contain a placeholder."""
    for method in methods_for(role, draft):
        choices = [_values(role, method, parameter, parts) for parameter in method.parameters]
        owner = HANDLE if method.owner == method.handle else method.owner
        combinations = filter(_uses_no_part_twice, itertools.product(*choices))
        for values in itertools.islice(combinations, MAX_CALLS):
            arguments = [_argument(each, value) for each, value in zip(method.parameters, values, strict=True) if value]
            yield awaited(f"{owner}.{method.name}({', '.join(arguments)})", is_async=method.is_async)


def _uses_no_part_twice(values: Sequence[str]) -> bool:
    used = [value for value in values if value.startswith("ticket")]
    return len(used) == len(set(used))


def _argument(parameter: Parameter, value: str) -> str:
    is_positional = parameter.default is Parameter.empty and parameter.kind != Parameter.KEYWORD_ONLY
    return value if is_positional else f"{parameter.name}={value}"


def _can_fill(role: Role, method: Method, draft: Draft) -> bool:
    """Return whether a method takes a job or a ticket if its role has one. So ``get(key)`` is no claim."""
    if role is CLAIM and QUEUE_NAME.search(draft.name) and _words(method.name) & CLEAR_CLAIMS:
        return True  # as in WorkQueue.reserve(pool_id)
    if role in (CLAIM, SWEEP):
        return not any(map(is_required, _free_parameters(role, method)))
    return bool(_free_parameters(role, method))


def _free_parameters(role: Role, method: Method) -> list[Parameter]:
    return [each for each in method.parameters if each.name != method.takes_handle and not _usual_value(role, each)]


def _values(role: Role, method: Method, parameter: Parameter, parts: Parts) -> Sequence[str]:
    """Return the source of each value to try. An empty one leaves the parameter out."""
    if parameter.name == method.takes_handle:
        return [HANDLE]
    is_main = role not in (CLAIM, SWEEP) and parameter is _main_parameter(role, method)
    if parameter.kind in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD):
        return [PLACEHOLDER if is_main else ""]
    if role is PUT and is_main:
        return PAYLOADS
    if parameter.name in NON_BLOCKING_ARGUMENTS and parameter.name != "timeout":
        return ["False"]
    named = [f"ticket{accessor}" for accessor, name in parts.items() if name and is_same_name(parameter.name, name)]
    usual = _usual_value(role, parameter)
    if not is_required(parameter) and not is_main:
        return _optional_values(role, parameter, named)
    if usual:
        return [*named, usual] if usual == WORKER_NAME else [usual]
    if parts:
        others = sorted(parts, key=lambda accessor: parts[accessor] not in ("", *KEY_FIELDS))
        return list(dict.fromkeys([*named, *(f"ticket{accessor}" for accessor in others), PLACEHOLDER]))
    return [repr(value) for value in examples(parameter)[:1]] or [PLACEHOLDER]


def _optional_values(role: Role, parameter: Parameter, named: Sequence[str]) -> Sequence[str]:
    if role is CLAIM and parameter.name == "timeout":
        return ["", "1"]  # never 0, which means "forever" in some packages
    if _words(parameter.name) & FENCE_WORDS:  # done(id, claim_id=None) refuses a stale worker only if it is told
        return [*named[:1], ""]
    return [""]


def _main_parameter(role: Role, method: Method) -> Parameter:
    """Return the parameter that takes the job or the ticket, which is the second one of ``enqueue(kind, payload)``."""
    free = _free_parameters(role, method)
    return min(free, key=lambda each: (not is_required(each), not _words(each.name) & PAYLOAD_WORDS))


def _usual_value(role: Role, parameter: Parameter) -> str:
    """Return the source of a value for a parameter that is neither a job nor a ticket, or else an empty string."""
    words = _words(parameter.name)
    is_in_ms = "ms" in words
    if "now" in words:
        return "int(time.time() * 1000)" if is_in_ms else "time.time()"
    types = options_of(parameter.annotation)
    is_ticket = words & FENCE_WORDS or (words == {"lease"} and role is not CLAIM and int not in types)
    if words & DURATION_WORDS and not is_ticket:  # lease_s is a duration, but lease_id and ack(lease) are not
        seconds = 0 if role is NACK else LEASE_S
        if timedelta in types:
            return f"datetime.timedelta(seconds={seconds})"
        return str(seconds * 1000 if is_in_ms else seconds)
    return next((value for value, hints in VALUES.items() if words & hints), "")


def _words(name: str) -> set[str]:
    return {word.lower() for word in WORD.findall(name)}
