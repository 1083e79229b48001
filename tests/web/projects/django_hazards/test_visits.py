"""Tests that would notice a careless plugin. All of them pass."""

import contextlib
import datetime as dt
import io
import os
import socket
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import psutil
import pytest
import time_machine
from django.test import Client
from visits import views
from visits.models import Visit

pytestmark = pytest.mark.django_db


def test_with_a_frozen_clock_and_mocks_of_the_system(client: Client, django_assert_num_queries: Any) -> None:
    with contextlib.ExitStack() as stack:
        stack.enter_context(time_machine.travel(dt.datetime(2001, 1, 1, tzinfo=dt.UTC), tick=False))
        names = ("os.fork", "os.kill", "os.waitpid", "os.listdir", "os._exit", "socket.socketpair", "time.sleep")
        mocks = [stack.enter_context(mock.patch(name)) for name in names]
        with django_assert_num_queries(1):
            client.post("/visit")
    assert not any(each.called for each in mocks)


@pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
def test_that_waits_for_all_of_its_children(client: Client) -> None:
    before = children()
    client.post("/visit")
    assert children() == before
    if (pid := os.fork()) == 0:
        os._exit(client.post("/visit").status_code)
    assert os.wait() == (pid, 200 << 8)


def children() -> set[int]:
    return {child.pid for child in psutil.Process().children()}


def test_with_a_large_upload(client: Client) -> None:
    client.post("/upload", {"file": io.BytesIO(bytes(3_000_000))})
    assert Visit.objects.get().size == 3_000_000


def test_with_overlapping_requests() -> None:
    with ThreadPoolExecutor(2) as threads:
        assert list(threads.map(lambda _: Client().get("/meet").status_code, range(2))) == [200, 200]


def test_that_writes_a_file(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir("visits")
    client.post("/export")
    client.post("/export_unbuffered")


def test_with_an_open_connection(client: Client) -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname()) as peer,
        mock.patch.object(views, "peers", [peer]),
    ):
        client.post("/announce")


@pytest.mark.parametrize("url", ["/claim_with_get_and_set", "/claim_with_add"])
def test_claiming(client: Client, url: str) -> None:
    assert client.post(url).status_code == 200


def test_with_a_live_server(live_server: Any) -> None:
    with urllib.request.urlopen(f"{live_server.url}/visit", data=b"unread") as response:  # noqa: S310 - its own server
        assert response.status == 200
