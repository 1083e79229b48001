"""redis-py 8.2.1: one rpush adds the item twice if the server is busy for longer than the timeout.

What happens:
    A command that is not idempotent, such as RPUSH, INCR or XADD, takes effect more than once.

Cause:
    By default, `Redis(host, port)` resends any command whose response does not arrive. A server that was merely slow
    executes every copy.

Reproduction:
    This script keeps the server busy with a Lua script, calls `rpush` once with a timeout of 1 s, and prints the list.
    Pass the URL of an empty Redis database as the argument. On a loaded machine, the Lua script can outlast the
    server's `busy-reply-threshold` (5 s), and `rpush` fails with a BUSY error instead. In that case, raise the
    threshold.

Suggested fix:
    Retry only idempotent commands by default, or add a warning to the documentation of `Redis`. As a workaround, pass
    `retry=Retry(NoBackoff(), 0)`.

Related:
    #3554 and #977 discuss this.
"""

import multiprocessing
import sys
import time
from urllib.parse import urlsplit

import redis


def keep_busy(url):
    redis.Redis.from_url(url, socket_timeout=60).eval("local start = os.clock() while os.clock() - start < 4 do end", 0)


if __name__ == "__main__":
    url = urlsplit(sys.argv[1])
    con = redis.Redis(url.hostname, url.port, int(url.path[1:] or 0), url.password, socket_timeout=1)
    con.ping()
    blocker = multiprocessing.Process(target=keep_busy, args=(sys.argv[1],))
    blocker.start()
    time.sleep(0.5)
    try:
        con.rpush("jobs", "send the invoice")
    except redis.RedisError as error:
        print(repr(error))
    blocker.join()

    print(con.lrange("jobs", 0, -1))
