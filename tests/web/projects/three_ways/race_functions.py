"""Prints the kind and the help that ``fencepost.race`` gives for each function, as JSON."""

import json
from functools import partial

import shop
from sqlalchemy import NullPool, create_engine

import fencepost

found = {}
for function in shop.RACY:
    with fencepost.postgres() as url:
        engine = create_engine(url, poolclass=NullPool)
        shop.seed(engine)
        actor = partial(shop.call, function, engine)
        try:
            fencepost.race(actor, actor, tolerate=())
        except fencepost.RaceFound as error:
            found[function.__name__] = [error.diagnostic.kind, error.diagnostic.help]
print(json.dumps(found))
