"""cachecontrol 0.15.0: killing a process while it caches a response leaves the old body with the new headers.

What happens:
    The cache pairs the new ETag with the old body. Every later request revalidates with that ETag, receives "304 Not
    Modified", and returns the stale body until the page changes again.

Cause:
    SeparateBodyFileCache replaces the headers first and the body second. A kill between the two steps leaves them
    inconsistent.

Reproduction:
    This script starts a local HTTP server, kills a client as soon as it has replaced the headers file, and requests the
    page again.

Suggested fix:
    Store a hash of the body with the headers, so that a mismatch can be detected.

Related:
    #324 concerns the same two files, and #465 puts them under one lock.
"""

import http.server
import multiprocessing
import os
import tempfile
import threading

import requests
from cachecontrol import CacheControl
from cachecontrol.caches import SeparateBodyFileCache

SIZE = 30_000_000
version = 1


class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        unchanged = self.headers["If-None-Match"] == f'"{version}"'
        self.send_response(304 if unchanged else 200)
        self.send_header("ETag", f'"{version}"')
        self.send_header("Cache-Control", "max-age=0")
        self.send_header("Content-Length", "0" if unchanged else str(SIZE))
        self.end_headers()
        if not unchanged:
            self.wfile.write(f"{version} ".encode().ljust(SIZE))

    def log_message(self, *_):
        pass


def get(url, directory):
    response = CacheControl(requests.Session(), SeparateBodyFileCache(directory)).get(url)
    return f"ETag {response.headers['ETag']} with the body of version {response.text.partition(' ')[0]}"


def headers_inode(directory):
    """Return the inode of the headers file, which changes each time the file is replaced."""
    return next(
        os.stat(f"{parent}/{name}").st_ino
        for parent, _, names in os.walk(directory)
        for name in names
        if f"{name}.body" in names
    )


if __name__ == "__main__":
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Page)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url, directory = f"http://127.0.0.1:{server.server_port}/", tempfile.mkdtemp()
    get(url, directory)
    for version in range(2, 100):
        before = headers_inode(directory)
        process = multiprocessing.get_context("spawn").Process(target=get, args=(url, directory))
        process.start()
        while headers_inode(directory) == before:
            pass
        process.kill()
        process.join()
        if f"version {version}" not in get(url, directory):
            print(get(url, directory))
            break
