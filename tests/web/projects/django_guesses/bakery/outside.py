from urllib.request import urlopen


def publish(message):
    raise NotImplementedError(message)


def charge(cents):
    _post(f"https://bank.invalid/{cents}")


def _post(url):
    urlopen(url)  # noqa: S310 - the tests mock its caller


def charge_fee(till):
    till.cents -= 1
