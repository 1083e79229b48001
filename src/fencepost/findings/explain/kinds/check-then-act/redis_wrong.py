import redis


def open(url):
    return redis.Redis.from_url(url, decode_responses=True)


def is_reserved(client, seat=("1A", "1B")):
    return bool(client.exists(seat))


def reserve(client, seat=("1A", "1B")):
    if is_reserved(client, seat):
        return False
    client.set(seat, "reserved")
    return True
