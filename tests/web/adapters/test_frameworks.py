"""The hooks that see each request change nothing for a test, however that calls its application."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import flask
import pytest
import starlette.applications
from starlette.responses import Response
from starlette.routing import Route

from fencepost.web.adapters.frameworks import flask as flask_requests
from fencepost.web.adapters.frameworks import starlette as starlette_requests
from fencepost.web.data.units import Production
from tests.web.adapters.support import recorded_by


def test_a_body_that_is_not_announced_is_not_awaited():
    async def view(request):
        return Response(await request.body() if is_replay else b"", status_code=201)

    async def nothing(*_):
        pass

    async def receive():
        pytest.fail("the application does not read the body")

    app = starlette.applications.Starlette(routes=[Route("/a", view, methods=["POST"])])
    is_replay = False
    with recorded_by(starlette_requests, starlette.applications) as requests:
        asyncio.run(app({"type": "http", "method": "POST", "path": "/a", "headers": []}, receive, nothing))
    (request,) = requests
    is_replay = True
    assert request.outcome.code == request.replay(Production({}, nothing)).code == "201"


def test_overlapping_flask_requests_keep_their_own_routes():
    app = flask.Flask(__name__)
    app.post("/<name>")(lambda name: name)
    serve = app.wsgi_app

    def overtaken(environ, start_response):
        if environ["PATH_INFO"] == "/no/route":
            with ThreadPoolExecutor() as thread:
                thread.submit(app.test_client().post, "/a").result()
        return serve(environ, start_response)

    app.wsgi_app = overtaken
    with recorded_by(flask_requests, flask) as requests:
        app.test_client().post("/no/route")
    assert [request.endpoint for request in requests] == ["POST (no route)", "POST /<name>"]


def test_flask_need_not_have_signals(monkeypatch):
    monkeypatch.setattr(flask, "request_started", None)
    app = flask.Flask(__name__)
    app.post("/<name>")(lambda name: name)
    with recorded_by(flask_requests, flask) as requests:
        assert app.test_client().post("/a").text == "a"
    assert [request.endpoint for request in requests] == ["POST /<name>"]


def test_the_error_of_a_flask_replay_is_noted_without_connecting_to_a_signal(monkeypatch):
    monkeypatch.setattr(flask.got_request_exception, "connect", None)  # it raises in Flask 2.2 without blinker
    app = flask.Flask(__name__)
    app.post("/<name>")(lambda name: {}[name])
    with recorded_by(flask_requests, flask) as requests:
        app.test_client().post("/a")
    assert requests[0].replay(Production({}, None)).error == "KeyError: 'a'"


def test_a_refusal_is_no_server_error_even_if_an_extension_signals_it():
    app = flask.Flask(__name__)
    app.post("/<name>")(lambda name: flask.abort(409, name))

    @app.errorhandler(409)
    def as_flask_restx_does(error):
        flask.got_request_exception.send(app, exception=error)
        return "", error.code

    with recorded_by(flask_requests, flask) as requests:
        app.test_client().post("/a")
    response = requests[0].replay(Production({}, None))
    assert (response.code, response.error) == ("409", "")
