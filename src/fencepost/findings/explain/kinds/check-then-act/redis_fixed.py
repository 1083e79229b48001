import redis


def open(url):
    return redis.Redis.from_url(url, decode_responses=True)


def is_reserved(client, seat=("1A", "1B")):
    return bool(client.exists(seat))


def reserve(client, seat=("1A", "1B")):
    return bool(client.set(seat, "reserved", nx=True))
