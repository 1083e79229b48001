import redis


def open(url):
    return redis.Redis.from_url(url, decode_responses=True)


def balances(client):
    return client.mget("checking", "savings")


def transfer(client, amount=10):
    with client.pipeline(transaction=True) as pipe:
        pipe.decrby("checking", amount)
        pipe.incrby("savings", amount)
        pipe.execute()
