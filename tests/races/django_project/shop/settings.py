"""The settings come from test_django.py."""

import json
import os
import sys

if os.environ.get("SHOP_WITHOUT_PSYCOPG"):
    sys.modules["psycopg"] = None  # Django then uses psycopg2

DATABASES = json.loads(os.environ["SHOP_DATABASES"])
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["shop"]
ROOT_URLCONF = "shop.urls"
SECRET_KEY = "of a test"  # noqa: S105
