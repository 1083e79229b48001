import redis


def open(url):
    return redis.Redis.from_url(url, decode_responses=True)


def balances(client):
    return client.mget("checking", "savings")


def transfer(client, amount=10):
    client.decrby("checking", amount)
    client.incrby("savings", amount)
