def charge(invoice, idempotency_key=None):
    pass
