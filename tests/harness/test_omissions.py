"""A declaration that would switch a check off is an error."""

from dataclasses import replace

import pytest

from model import arguments as arg
from model import worker
from model.columns import stored_in
from model.operations import OPERATIONS, Caller, Operation
from stateful_tests.reports import omissions

ENQUEUE = OPERATIONS["enqueue"]
REDRIVE = OPERATIONS["redrive"]
UNSTORED_QTY = arg.QTY._replace(sets=None)


def with_argument(operation, old, new, **others):
    return replace(operation, arguments=[new if each is old else each for each in operation.arguments], **others)


@pytest.mark.parametrize(
    ("operation", "message"),
    [
        (replace(ENQUEUE, duplicate=()), "does not declare which arguments make a duplicate"),
        (replace(ENQUEUE, duplicate=(arg.NOTE,)), "`duplicate` has note, which is not among the arguments"),
        (with_argument(ENQUEUE, arg.QTY, UNSTORED_QTY, duplicate=(UNSTORED_QTY,)), "needs its column"),
        (with_argument(ENQUEUE, arg.NEW_ID, arg.NOTE), "needs an argument that names the job"),
        (replace(REDRIVE, writes=("state",)), "`writes` has 'state', which is neither a column"),
        (with_argument(REDRIVE, arg.NOTE, arg.NOTE._replace(sets=stored_in("text"))), "note sets 'text', but"),
        (replace(REDRIVE, arguments=REDRIVE.arguments[:-1]), "nothing checks the parameter note of redrive"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_wrong_declaration_is_named(monkeypatch, operation, message):
    monkeypatch.setattr(omissions, "QUEUE", [operation])
    with pytest.raises(omissions.Undeclared, match=message):
        omissions.check_declarations()


def backlog(state, limit):
    return state, len([job for job in state.jobs if job.status in worker.UNFINISHED][:limit])


def test_an_argument_must_have_an_effect(monkeypatch):
    def check(*limits):
        query = Operation(backlog, [arg.Argument("limit", None, arg.one_of(*limits))], caller=Caller.OPERATOR)
        monkeypatch.setattr(omissions, "QUEUE", [query])
        omissions.check_arguments_matter()

    check(1, 2)
    check(100)
    with pytest.raises(omissions.Unchecked, match="the model of backlog ignores limit"):
        check(100, 200)
