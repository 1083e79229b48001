import asyncio
import os
import queue
import threading
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.pool import ThreadPool

import anyio.to_thread
from asgiref.sync import sync_to_async
from django.db.models import F
from django.http import HttpResponse
from django.urls import path

from till.models import Till

TEST_PID = os.getpid()
executor = ThreadPoolExecutor(2)
pool = ThreadPool(1)
jobs = queue.Queue()
simple_jobs = queue.SimpleQueue()
loop = asyncio.new_event_loop()
may_run = threading.Event()
has_run = threading.Event()


def consume(source):
    while True:
        source.get()()


def start(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def add():
    """Loses an update."""
    if os.getpid() == TEST_PID:
        may_run.wait()
    Till.objects.update(total=Till.objects.get().total + 1)
    has_run.set()


def add_atomically(amount):
    Till.objects.update(total=F("total") + amount)


start(loop.run_forever)
start(consume, jobs)
start(consume, simple_jobs)
executor.submit(int).result()
asyncio.run(sync_to_async(int)())

AWAITED = {
    "executor": lambda: executor.submit(add).result(),
    "pool": lambda: pool.apply(add),
    "own_pool": lambda: ThreadPool(1).apply(add),
    "loop": lambda: asyncio.run(asyncio.to_thread(add)),
    "anyio": lambda: anyio.run(anyio.to_thread.run_sync, add),
    "asgiref": lambda: asyncio.run(sync_to_async(add)()),
    "queue": lambda: (jobs.put(add), has_run.wait()),
    "other_loop": lambda: asyncio.run_coroutine_threadsafe(asyncio.to_thread(add), loop).result(),
    "correct": lambda: executor.submit(add_atomically, 1).result(),
}
DETACHED = {
    "executor": lambda: executor.submit(add),
    "pool": lambda: pool.apply_async(add),
    "thread": lambda: start(add),
    "queue": lambda: jobs.put(add),
    "simple_queue": lambda: simple_jobs.put(add),
    "endless": lambda: start(lambda: (add(), threading.Event().wait())),
}


def view(request, hand_over, *, writes=True):
    hand_over()
    if writes:
        Till.objects.update(visits=F("visits") + 1)
    return HttpResponse()


urlpatterns = [
    *(path(f"awaited/{name}", view, {"hand_over": each}) for name, each in AWAITED.items()),
    *(path(f"detached/{name}", view, {"hand_over": each}) for name, each in DETACHED.items()),
    *(path(f"late/{name}", view, {"hand_over": each, "writes": False}) for name, each in DETACHED.items()),
]
