"""Exits with 1 if ``fencepost.race`` finds a race, and prints its outcome as JSON in the last line."""

import json
import sys
from functools import partial

import app
import storage

import fencepost

with storage.seeded_engine() as engine:
    actor = partial(app.act, engine)
    try:
        report = fencepost.race(actor, actor)
    except fencepost.RaceFound as error:
        print(error)
        print(json.dumps({"kinds": [error.diagnostic.kind], "is_complete": False}))
        sys.exit(1)
    print(json.dumps({"kinds": [], "is_complete": report.complete}))
