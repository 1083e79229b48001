"""fsspec 2026.9.0: a killed download leaves a truncated file in the cache, which is then served as complete.

What happens:
    If a process is killed during a download, later processes read the partial file without any error, until the cache
    is cleared.

Cause:
    simplecache and filecache download directly to the file's final name in the cache.

Reproduction:
    This script starts a local HTTP server that stalls halfway through a file, kills the downloading process, and opens
    the file again.

Suggested fix:
    #2075 fixes this: it calls `get` with a temporary name and then `os.replace`. Could it be released soon?
"""

import contextlib
import http.server
import multiprocessing
import os
import tempfile
import threading
import time

import fsspec

SIZE = 20_000_000


class StallingHandler(http.server.BaseHTTPRequestHandler):
    def do_HEAD(self):
        self.send_response(200)
        self.send_header("Content-Length", str(SIZE))
        self.end_headers()

    def do_GET(self):
        self.do_HEAD()
        with contextlib.suppress(ConnectionError):
            self.wfile.write(bytes(SIZE // 2))
            time.sleep(60)  # stall before the second half

    def log_message(self, *_):
        pass


def read(url, directory):
    with fsspec.open(f"simplecache::{url}", simplecache={"cache_storage": directory}) as file:
        return len(file.read())


if __name__ == "__main__":
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), StallingHandler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url, directory = f"http://127.0.0.1:{server.server_port}/data.parquet", tempfile.mkdtemp()
    process = multiprocessing.get_context("spawn").Process(target=read, args=(url, directory))
    process.start()
    while not any(file.stat().st_size == SIZE // 2 for file in os.scandir(directory)):
        time.sleep(0.01)
    process.kill()
    process.join()
    print(f"the file has {SIZE:,} bytes; the next process reads {read(url, directory):,}")
    os._exit(0)  # do not wait for the stalled request
