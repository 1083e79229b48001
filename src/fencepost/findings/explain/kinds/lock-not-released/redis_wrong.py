import redis


def open(url):
    return redis.Redis.from_url(url, decode_responses=True)


def value(client):
    return int(client.get("counter") or 0)


def increment(client):
    with client.lock("counter:lock", blocking_timeout=1):
        client.set("counter", value(client) + 1)
