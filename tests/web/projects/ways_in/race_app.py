"""Exits with 1 if ``fencepost.race`` finds a race, or 2 if it cannot tell. The last line is its outcome as JSON."""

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
    except fencepost.Inconclusive as error:
        print(error)
        print(json.dumps({"kinds": [], "is_complete": False}))
        sys.exit(2)
    print(json.dumps({"kinds": [], "is_complete": report.complete}))
