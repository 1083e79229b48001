"""Mail, tasks and outgoing calls in replays."""

import asyncio
import contextlib
import importlib
import smtplib
import socket
import sys
import types
from email.message import EmailMessage
from unittest import mock

import blinker
import httpx
import pytest
import requests
import responses

from fencepost.base.errors import ConfigError
from fencepost.base.heap import patch_all_modules
from fencepost.web.data.options import parse_effects
from fencepost.web.replay.effects import report_effects
from fencepost.web.replay.effects.mocks import kind_of_effect
from fencepost.web.replay.hosts import answer_own_name
from fencepost.web.replay.messages import EffectKind
from tests.web.replays import in_replay, is_untouched

CHARGES = "https://bank.invalid/charges"
MAIL, TASK, CALL = EffectKind.MAIL, EffectKind.TASK, EffectKind.CALL


def replayed(function, named=None):
    def run(link):
        patch_all_modules(answer_own_name())  # smtplib asks for it
        report_effects(link, named or {})
        return function()

    return in_replay(run)


def calls(outcome):
    return [(effect.kind, str(effect.call), effect.call.idempotency_key) for effect in outcome.messages]


@pytest.fixture
def services(monkeypatch):
    """A module of an application. A real call of one of its functions fails."""
    module = types.ModuleType("services")
    source = "def {}(*arguments, **options): raise RuntimeError"
    for name in ("send_receipt", "charge", "settle", "new_code"):
        exec(source.format(name), vars(module))  # noqa: S102 - the constant above
    monkeypatch.setitem(sys.modules, "services", module)
    return module


@pytest.mark.slow
def test_each_incorrect_view_is_found_and_no_correct_one(project):
    outcome = project("django_effects").run("-v")
    assert outcome.symptoms() == {
        "POST /wrong/task_twice": {"effect-twice"},
        "POST /wrong/task_before_commit": {"effect-before-commit"},
        "POST /wrong/text_before_commit": {"effect-before-commit"},
        "POST /wrong/charge": {"effect-twice"},
        "POST /wrong/settle": {"effect-twice"},
    }
    assert "effect-lost" in outcome.symptoms(harmful=False)["POST /right/task_and_mail"]
    assert len(outcome.examined) == 8
    charge = next(each for each in outcome.report["findings"] if each["endpoints"] == ["POST /wrong/charge"])
    assert charge["location"]["function"] == "wrong_charge"
    assert "POST bank.invalid(path='/charges')" in outcome.output


class SignalWithoutBlinker:
    """What Flask 2.2 has in place of a signal."""

    def send(self, *_, **__):
        pass

    def connect(self, *_, **__):
        raise RuntimeError("Signalling support is unavailable because the blinker library is not installed.")


@pytest.mark.parametrize("signal_class", [blinker.Signal, SignalWithoutBlinker])
def test_a_login_of_flask_is_seen_with_and_without_blinker(monkeypatch, signal_class):
    flask_login = types.ModuleType("flask_login")
    flask_login.user_logged_in = signal_class()
    monkeypatch.setitem(sys.modules, "flask_login", flask_login)
    outcome = replayed(lambda: flask_login.user_logged_in.send("app", user="Ann"))
    assert calls(outcome) == [(EffectKind.LOGIN, "log in()", "")]


def test_no_django_backend_sends_mail(tmp_path):
    def send():
        settings = importlib.import_module("django.conf").settings
        if not settings.configured:
            settings.configure()
        mail = importlib.import_module("django.core.mail")
        files = importlib.import_module("django.core.mail.backends.filebased")
        with files.EmailBackend(alias="files", file_path=tmp_path) as backend:  # Django 6.1 warns without an alias
            return backend.send_messages([mail.EmailMessage(to=["b@x"]), mail.EmailMessage(to=[])])

    outcome = replayed(send)
    assert calls(outcome) == [(MAIL, "send mail(to=['b@x'])", "")]
    assert outcome.value == 1
    assert not list(tmp_path.iterdir())


def test_smtplib_needs_no_server(listener):
    def send():
        message = EmailMessage()
        message["From"], message["To"] = "a@x", "b@x"
        with smtplib.SMTP(*listener.getsockname(), timeout=5) as client:
            client.starttls()
            client.login("a", "b")
            client.send_message(message)
            client.sendmail("a@x", "c@x", "")

    assert calls(replayed(send)) == [(MAIL, "send mail(to=['b@x'])", ""), (MAIL, "send mail(to=['c@x'])", "")]
    assert is_untouched(listener)


@pytest.mark.parametrize("name", ["SMTP", "SMTP_SSL", "LMTP"])
def test_a_mail_is_seen_whichever_commands_send_it(name, listener):
    def send():
        client = type("Client", (getattr(smtplib, name),), {})()
        assert client.connect(*listener.getsockname())[0] == 220
        client.ehlo()
        assert client.has_extn("starttls")
        assert [client.docmd(line)[0] for line in ("AUTH LOGIN", "YQ==", "Yg==")] == [334, 334, 235]
        client.mail("a@x")
        client.rcpt("withdrawn@x")
        client.rset()
        client.mail("a@x")
        client.rcpt("Bea <b@x>")
        client.docmd("rcpt", "to: c@x")
        assert client.data("a line\n.\nRCPT TO:<d@x>")[0] == 250
        assert client.quit()[0] == 221

    assert calls(replayed(send)) == [(MAIL, "send mail(to=['b@x', 'c@x'])", "")]
    assert is_untouched(listener)


def test_a_connection_to_a_mail_server_that_is_open_already_is_not_used():
    ours, theirs = socket.socketpair()
    with ours, theirs:
        client = smtplib.SMTP(local_hostname="localhost")
        client.sock = ours
        assert calls(replayed(lambda: client.sendmail("a@x", "b@x", ""))) == [(MAIL, "send mail(to=['b@x'])", "")]
        assert is_untouched(theirs)


def test_a_mocked_shared_task_has_its_own_name():
    def enqueue(link):
        @importlib.import_module("celery").shared_task
        def ship(): ...

        with mock.patch.object(ship, "apply_async"):
            report_effects(link, {})
            ship.apply_async()

    assert calls(in_replay(enqueue)) == [(TASK, "ship.apply_async()", "")]


def test_celery_tasks_are_neither_run_nor_published():
    def enqueue():
        app = importlib.import_module("celery").Celery(broker="no-such-transport://")
        app.conf.task_always_eager = True

        @app.task(name="ship")
        def task(*_, **__):
            sys.exit()

        assert task.apply_async((1,), {"fast": True}, task_id="given", countdown=5).id == "given"
        app.send_task("bill", args=[2])
        (task.s(3) | task.s()).delay()
        task.delay(4).get()

    outcome = replayed(enqueue)
    assert [text for _, text, _ in calls(outcome)] == ["ship(1, fast=True)", "bill(2)", "celery.chain()", "ship(4)"]
    assert outcome.obstacle.startswith("needs the result of the task ship, which a replay does not run (")


@responses.activate
def test_only_requests_that_change_something_are_effects():
    for method in ("GET", "POST", "PUT"):
        responses.add(method, CHARGES)
    responses.post("https://bank.invalid/oauth/token")
    responses.post("https://bank.invalid/declined", status=402)

    def call():
        with requests.Session() as session:
            session.get(CHARGES)
            session.post("https://bank.invalid/oauth/token")
            session.post("https://bank.invalid/declined")
            session.post(CHARGES, params={"key": "secret"})
            session.post(CHARGES, headers={"Idempotency-Key": "a"})
            session.post(CHARGES, json={"idempotency_key": "b"})
            session.put(CHARGES)
            with contextlib.suppress(requests.ConnectionError):
                session.post("https://other.invalid/")

    outcome = replayed(call)
    post = "POST bank.invalid(path='/charges')"
    put = "PUT bank.invalid(path='/charges')"
    assert calls(outcome) == [(CALL, post, ""), (CALL, post, "'a'"), (CALL, post, "'b'"), (CALL, put, "/charges")]
    assert outcome.obstacle.startswith("sends a POST request to other.invalid that its test has not mocked (")


def test_httpx_counts_unless_it_calls_an_application_in_this_process():
    def application(_environ, start_response):
        start_response("200 OK", [])
        return []

    def call():
        transport = httpx.MockTransport(lambda _: httpx.Response(200))
        httpx.Client(transport=httpx.WSGITransport(application)).post(CHARGES)
        httpx.Client(transport=transport).post(CHARGES, headers={"Idempotency-Key": "a"})
        asyncio.run(httpx.AsyncClient(transport=transport).patch(CHARGES))

    assert calls(replayed(call)) == [
        (CALL, "POST bank.invalid(path='/charges')", "'a'"),
        (CALL, "PATCH bank.invalid(path='/charges')", ""),
    ]


def test_patched_http_functions_count(services):
    services.requests = requests

    def call():
        services.requests.get(CHARGES)
        services.requests.Session().request("post", CHARGES)
        httpx.post(CHARGES, headers={"Idempotency-Key": "a"})

    with mock.patch("services.requests"), mock.patch("httpx.post", autospec=True):
        assert [key for _, _, key in calls(replayed(call))] == ["", "'a'"]


def test_mocks_and_fakes_count_by_name_and_only_once(services, monkeypatch):
    monkeypatch.setattr(services, "charge", lambda amount: services.send_receipt(amount))  # noqa: PLW0108 - a late lookup
    gateway = mock.AsyncMock()

    def call():
        services.send_receipt("ada")
        services.charge(5)
        services.new_code()
        asyncio.run(gateway.refund(7, idempotency_key="r"))

    with mock.patch("services.send_receipt"), mock.patch("services.new_code"):
        assert calls(replayed(call)) == [
            (MAIL, "send_receipt('ada')", ""),
            (CALL, "charge(5)", ""),
            (CALL, "refund(7, idempotency_key='r')", "'r'"),
        ]


def test_a_call_that_fails_and_a_spy_are_no_effects(services):
    def call():
        services.send_receipt()
        with contextlib.suppress(TimeoutError):
            services.charge()

    with mock.patch("services.charge", side_effect=TimeoutError), mock.patch("services.send_receipt", wraps=dict):
        assert replayed(call).messages == []


@pytest.mark.slow
def test_a_mock_that_runs_out_of_results_raises_nothing(services):
    with mock.patch("services.charge", side_effect=["ok"]), mock.patch("services.new_code", side_effect=[1]):
        assert replayed(lambda: [services.charge(), services.charge()]).value == ["ok", "ok"]
        outcome = replayed(lambda: [services.new_code(), services.new_code()])
    assert outcome.obstacle.startswith("calls new_code more often than its side_effect allows (")


@pytest.mark.parametrize("side_effect", [AssertionError, pytest.fail])
def test_an_assertion_in_a_mock_ends_the_replay(services, side_effect):
    with mock.patch("services.new_code", side_effect=side_effect):
        assert replayed(services.new_code).obstacle.startswith("fails an assertion in a mock of its test (")


@pytest.mark.slow
def test_a_named_function_is_stubbed_unless_the_test_has_mocked_it(services):
    outcome = replayed(lambda: services.settle(1), {"services.settle": "stubbed"})
    assert (calls(outcome), outcome.value) == ([(CALL, "services.settle(1)", "")], "stubbed")
    with mock.patch("services.settle", return_value="mocked"):
        outcome = replayed(lambda: services.settle(1), {"services.settle": "stubbed"})
    assert (calls(outcome), outcome.value) == ([(CALL, "settle(1)", "")], "mocked")


@pytest.mark.parametrize(
    ("path", "complaint"), [("json.lods", "cannot be imported"), ("time.sleep", "is not a function or method")]
)
def test_an_incorrect_path_is_an_error(path, complaint):
    assert f"needs {path} of fencepost_effects, which {complaint}" in replayed(dict, {path: None}).obstacle


def test_the_ini_option():
    assert parse_effects(["a.b", "a.C.d = {'id': 'x=1'}"]) == {"a.b": None, "a.C.d": {"id": "x=1"}}
    for line in ("charge", "a.b()", "a.b = Charge()"):
        with pytest.raises(ConfigError, match="in fencepost_effects; expected"):
            parse_effects([line])


@pytest.mark.parametrize(
    ("module", "name", "kind"),
    [
        ("shop.sms", "_send_code", MAIL),
        ("shop.sms", "notifyUser", MAIL),
        ("shop.sms", "can_send", None),
        ("shop.sms", "sender", None),
        ("django.dispatch.dispatcher", "Signal.send", None),
        ("flask.helpers", "send_file", None),
        ("flask_mail", "Mail.send", MAIL),
        ("shop.checkout", "handle_payment", CALL),
        ("shop.checkout", "get_payment", None),
        ("shop.checkout", "create_payment_form", None),
        ("shop.checkout", "Payout.create", CALL),
        ("stripe", "stripe.PaymentIntent.confirm", CALL),
        ("stripe", "stripe.Charge.retrieve", None),
        ("celery.local", "ship.delay", TASK),
        ("shop.retries", "delay", None),
        ("shop.events", "publish_event", TASK),
    ],
)
def test_the_kind_of_a_mocked_function(module, name, kind):
    assert kind_of_effect(module, name.split(".")) is kind
