"""The operations of GraphQL and JSON-RPC are endpoints of their own."""

import io
import json
from urllib.parse import urlencode

import flask
import pytest
import starlette.applications
from starlette.responses import JSONResponse
from starlette.routing import Route
from starlette.testclient import TestClient

from fencepost.web.adapters.frameworks import flask as flask_requests
from fencepost.web.adapters.frameworks import starlette as starlette_requests
from fencepost.web.adapters.frameworks.base import HttpResponse
from fencepost.web.adapters.frameworks.operations import Operation, operation_of
from fencepost.web.data.recordings import without_operation
from fencepost.web.data.units import Production
from tests.web.adapters.support import recorded_by

PAY = {"query": "mutation { pay }"}


def name_of(body, content_type="application/json", query_string=""):
    text = body if isinstance(body, str) else json.dumps(body)
    operation = operation_of(content_type, query_string, text.encode)
    return operation and str(operation)


@pytest.mark.parametrize(
    ("document", "name"),
    [
        ("mutation Free($a: In = {b: [1]}) @live { mine: pay(a: $a) @include(if: true) { id } __typename }", "pay"),
        ('mutation { b: ship(note: ") } #") a: pay(note: """ " ) \\""" """) # }\n again: pay }', "pay, ship"),
        ("fragment A on Mutation { pay ...B } mutation { ...A } fragment B on Mutation { ship ...A }", "pay, ship"),
        (
            "mutation { ... on Mutation { pay { ...A } } ... @skip(if: false) { ship } } fragment A on P { id }",
            "pay, ship",
        ),
        ("{ me { mutation } }", "query me"),
        ("query mutation { __typename }", "query"),
        ("mutation", None),
        ("mutation of genes", None),
        ("mutation { pay(", None),
        ("red shoes", None),
        ('{"match": "all"}', None),
        ("", None),
    ],
)
def test_a_document_is_named_by_its_top_level_fields(document, name):
    assert name_of({"query": document, "variables": None}) == name


@pytest.mark.parametrize(
    ("body", "name"),
    [
        ({"query": "query A { me } mutation B { pay }", "operationName": "B"}, "pay"),
        ({"query": "query A { me } mutation B { pay }"}, None),
        ([{"query": "{ me }"}, {"query": "mutation { ship }"}, PAY], "pay, ship"),
        ({"operationName": "Pay", "extensions": {"persistedQuery": {}}}, "Pay"),
        ({"title": "a saved document", **PAY}, None),
        ({"query": {"match": "all"}}, None),
        ({"jsonrpc": "2.0", "method": "cart.pay"}, "cart.pay"),
        ({"method": "pay", "params": [], "id": 1}, "pay"),
        ([{"jsonrpc": "2.0", "method": "ship"}, 1, {"jsonrpc": "2.0", "method": "pay"}], "pay, ship"),
        ({"jsonrpc": "2.0", "method": "two\nlines"}, None),
        ({"method": "card", "id": 1}, None),
        ([], None),
        ('{"query": ', None),
    ],
)
def test_only_the_envelope_of_a_protocol_makes_an_operation(body, name):
    assert name_of(body) == name


def test_a_document_need_not_be_sent_as_json():
    assert name_of(PAY["query"], "application/graphql; charset=utf-8") == "pay"
    assert name_of(urlencode(PAY), "application/x-www-form-urlencoded") == "pay"
    assert name_of("", "", urlencode(PAY)) == "pay"


@pytest.mark.parametrize(
    ("body", "outline"),
    [
        ({"data": {"pay": {"errors": [], "order": {"errors": ["of an earlier payment"]}}}}, "200"),
        ({"result": 1, "error": None}, "200"),
        ({"data": None, "errors": [{"message": "order 17 is paid"}]}, "200 with errors"),
        ({"errors": [{"extensions": {"code": "PAID"}}, {"code": "trace-81f3"}]}, "200 with errors (PAID)"),
        ({"data": {"pay": {"userErrors": [{"code": "PAID"}]}}}, "200 with errors (PAID)"),
        ([{"result": 1}, {"error": {"code": -32000}}], "200 with errors (-32000)"),
    ],
)
def test_errors_show_in_the_outline_of_an_operation(body, outline):
    response = HttpResponse(200, body=json.dumps(body), is_json=True)
    assert response.outcome(Operation(frozenset({"pay"}))).outline == outline
    assert response.outcome().outline == "200"


def test_the_name_without_the_operation_is_that_of_the_route():
    assert without_operation("POST /graphql/ (pay, ship)") == "POST /graphql/"
    for name in ("POST (no route)", "POST /orders/([0-9]+)"):
        assert without_operation(name) == name


def test_flask_still_gets_an_upload_whose_operation_was_read():
    app = flask.Flask(__name__)
    app.post("/api")(lambda: {"errors": [flask.request.files["0"].read().decode()]})
    upload = {"operations": json.dumps(PAY), "map": "{}", "0": (io.BytesIO(b"receipt"), "a.txt")}
    with recorded_by(flask_requests, flask) as requests:
        assert app.test_client().post("/api", data=upload).json == {"errors": ["receipt"]}
    assert [request.endpoint for request in requests] == ["POST /api (pay)"]


def test_starlette_names_the_method_and_sees_its_error():
    async def view(request):
        return JSONResponse({"error": {"code": (await request.json())["id"]}})

    async def nothing():
        pass

    app = starlette.applications.Starlette(routes=[Route("/rpc", view, methods=["POST"])])
    with recorded_by(starlette_requests, starlette.applications) as requests:
        TestClient(app).post("/rpc", json={"jsonrpc": "2.0", "method": "pay", "id": 7})
    (request,) = requests
    assert request.endpoint == "POST /rpc (pay)"
    assert request.replay(Production({}, nothing)).outline == "200 with errors (7)"


@pytest.mark.slow
def test_each_mutation_is_examined_and_a_regression_test_may_leave_it_out(project):
    lockers = project("django_operations")
    outcome = lockers.run()
    assert outcome.examined == {"POST /api (relabel)", "POST /api (insertCoin)"}
    assert outcome.report["not_examined"] == {"does not write to the database in any test": ["POST /api (refund)"]}
    assert outcome.symptoms() == {"POST /api (insertCoin)": {"lost-update"}}
    lockers.keep_regression_tests(outcome)
    (lockers.directory / "by_route.py").rename(lockers.directory / "test_regression_by_route.py")
    messages, passed = lockers.run_regression_tests()
    assert (len(messages), passed) == (2, 0)
    assert "a coin is lost" in messages
