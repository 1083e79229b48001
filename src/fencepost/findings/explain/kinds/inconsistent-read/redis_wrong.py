import redis


def open(url):
    return redis.Redis.from_url(url, decode_responses=True)


def set_endpoint(client, host=("a", "b"), port=(80, 443)):
    client.mset({"host": host, "port": port})


def endpoint(client):
    host = client.get("host")
    port = client.get("port")
    return host, port
