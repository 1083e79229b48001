"""huggingface_hub 2.8.0: concurrent login calls fail or lose stored tokens.

What happens:
    When several processes log in at once, as in distributed training, some raise "ValueError: Token ... not found".
    Stored tokens can also be lost.

Cause:
    `login` truncates the token file, writes it, and reads it back. A process that reads the file in between either
    fails to find its token, or rewrites the file without the tokens that it did not see.

Reproduction:
    This script starts a local stand-in for the Hub, logs in 100 times from each of four processes, and counts the
    failures.

Suggested fix:
    In `_write_secret`, write to a temporary file and `os.replace` it, which fixes the error. To prevent lost tokens,
    also hold a lock in `_save_token` (filelock is already a dependency).

Related:
    clemsgrs/slide2vec#307 ran into this with one `login` per GPU.
"""

import http.server
import json
import multiprocessing
import os
import tempfile
import threading

WHOAMI_RESPONSE = {"type": "user", "name": "me", "auth": {"accessToken": {"role": "read", "displayName": "training"}}}


class Hub(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.dumps(WHOAMI_RESPONSE).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def train(start, errors):
    import huggingface_hub

    for _ in range(100):
        start.wait()
        try:
            huggingface_hub.login("hf_abc", add_to_git_credential=False)
        except ValueError as error:
            errors.put(str(error))


if __name__ == "__main__":
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hub)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    os.environ |= {"HF_HOME": tempfile.mkdtemp(), "HF_ENDPOINT": f"http://127.0.0.1:{server.server_port}"}
    spawn = multiprocessing.get_context("spawn")
    start, errors = spawn.Barrier(4), spawn.SimpleQueue()
    ranks = [spawn.Process(target=train, args=(start, errors)) for _ in range(4)]
    for rank in ranks:
        rank.start()
    for rank in ranks:
        rank.join()
    failures = []
    while not errors.empty():
        failures.append(errors.get())
    print(f"400 logins, {len(failures)} failed:", *failures[:1])
