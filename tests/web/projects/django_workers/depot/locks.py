def billing_lock():
    raise NotImplementedError("the tests replace this")
