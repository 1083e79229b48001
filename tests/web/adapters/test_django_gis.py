"""The engine of GeoDjango. A fake takes its place, since the real one needs GDAL, and a server with PostGIS."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

PROGRAM = """
import sys, types
import django
from django.conf import settings
from django.db import connections
from django.db.backends.postgresql import base
from fencepost.web.adapters.orms.base import Address
from fencepost.web.adapters.orms.django import DjangoRedirection

POSTGIS = "django.contrib.gis.db.backends.postgis"

class Spatial(base.DatabaseWrapper):
    features_class = type("Features", (base.DatabaseFeatures,), {"gis_enabled": True})
    _type_infos = {"geometry": {"default": "its id in the database of the tests"}}

for engine, wrapper in {POSTGIS: Spatial, "own_spatial": Spatial, "own_plain": base.DatabaseWrapper}.items():
    sys.modules[f"{engine}.base"] = types.ModuleType("base")
    sys.modules[f"{engine}.base"].DatabaseWrapper = wrapper

settings.configure(DATABASES={"default": {"ENGINE": sys.argv[1]}})
django.setup()
DjangoRedirection(Address(host="copy", port=1, user="", password="", database="copy"), {}, print)
print(connections["default"].settings_dict["ENGINE"], Spatial._type_infos["geometry"])
"""
POSTGIS = "django.contrib.gis.db.backends.postgis"


@pytest.mark.parametrize(
    ("of_tests", "of_replays"),
    [(POSTGIS, POSTGIS), ("own_spatial", POSTGIS), ("own_plain", "django.db.backends.postgresql")],
)
def test_replays_keep_a_spatial_engine_but_not_its_ids_of_types(of_tests, of_replays):
    command = [sys.executable, "-c", PROGRAM, of_tests]
    process = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603 - our own command
    assert process.stdout.split() == [of_replays, "{}"], process.stderr
