import redis


def open(url):
    return redis.Redis.from_url(url, decode_responses=True)


def count(client):
    return client.llen("events")


def record(client, name="login"):
    client.rpush("events", name)
