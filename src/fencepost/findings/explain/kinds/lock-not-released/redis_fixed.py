import redis


def open(url):
    return redis.Redis.from_url(url, decode_responses=True)


def value(client):
    return int(client.get("counter") or 0)


def increment(client):
    script = """
        local n = tonumber(redis.call("GET", KEYS[1]) or 0)
        redis.call("SET", KEYS[1], n + 1)
    """
    client.eval(script, 1, "counter")
