"""The template of a queue's check file, in which each role is a comment with its contract.

A draft of a queue is this template, with the functions that work in the place of their comments.
"""

from collections.abc import Mapping

from fencepost.cli.drafts.draft import PLACEHOLDER, function_source
from fencepost.cli.drafts.unfinished import OPEN_TODO, barred, comment, commented_out
from fencepost.model.queues.roles import ROLES, Role

HEADER = '''\
"""A Fencepost check file for {subject}.

open() returns the queue, and every other function has a role in QueueGuarantees.
"""'''
INSTRUCTIONS = "Uncomment the roles that your queue has, and put its calls into them."
MODEL_IMPORT = "from fencepost import QueueGuarantees"
FURTHER_FORMS = """\
# Optional: if a job can be delayed, take delay_s. The delays are then checked, too.
# def put(queue, job, delay_s=(0, 300)): ...
#
# Optional: a default that is a tuple offers values to try, on open() and on any role.
# def open(path, limit=(0, 1)): ...
#
# Optional: any further function whose second parameter is `ticket` is checked, too.
# def reject(queue, ticket): ..."""


def queue_header(name: str) -> str:
    """Return the docstring of the file. The name may be empty."""
    return HEADER.format(subject=f"the lease queue {name}" if name else "a lease queue")


def queue_body(preamble: str, opener: str, sections: Mapping[Role, str]) -> str:
    """Return all that follows the docstring. A role without a section gets its example."""
    roles = [sections.get(role) or stub(role) for role in ROLES.values()]
    return "\n\n\n".join([f"{preamble}\n\nMODEL = QueueGuarantees()", opener, *roles, FURTHER_FORMS]) + "\n"


def template(name: str, problem: str = "") -> str:
    """Return the file for ``MODULE``, ``MODULE:CLASS`` or an empty name, without a look at that code.

    ``problem`` is the reason why there is no draft, if one was tried.
    """
    module, _, cls = name.partition(":")
    imports = [MODEL_IMPORT]
    if cls:
        imports.append(f"from {module} import {cls.partition('.')[0]}")
    elif module:
        imports.insert(0, f"import {module}")
    opener = function_source("open(path)", f"return {cls}(path)" if cls else f"return {PLACEHOLDER}")
    body = queue_body("\n".join(imports), f"{OPEN_TODO}\n{opener}", {})
    explanation = f"{INSTRUCTIONS} No draft could be made: {problem}" if problem else INSTRUCTIONS
    return barred(queue_header(cls or module), explanation, body)


def stub(role: Role, guess: str = "", problem: str = "") -> str:
    """Return a role's contract, and a guess at its function or else its example.

    The function is a comment, too, since the gate would call it without a sandbox.
    """
    label = "TODO" if role.is_required or problem else "Optional"
    lines = [comment(f"{label}: {role.contract}")]
    if problem:
        lines.append(comment(f"This guess does not work: {problem}"))
    lines.append(commented_out(guess or role_function(role, role.example)))
    return "\n".join(lines)


def role_function(role: Role, *statements: str) -> str:
    return function_source(f"{role}({', '.join(role.takes.value)})", *statements)
