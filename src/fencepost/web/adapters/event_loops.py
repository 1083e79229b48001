"""Runs a coroutine in a replay."""

import asyncio
from collections.abc import Coroutine
from concurrent.futures import ThreadPoolExecutor
from contextvars import Context
from typing import Any


def run_in_new_loop[ResultT](coroutine: Coroutine[Any, Any, ResultT], context: Context | None = None) -> ResultT:
    """Run a coroutine in a new thread. The thread that has forked may be in the middle of another event loop."""
    with ThreadPoolExecutor(max_workers=1) as thread:
        return thread.submit((context or Context()).run, asyncio.run, coroutine).result()
