import json
import os

SECRET_KEY = "demo"
INSTALLED_APPS = ["club"]
ROOT_URLCONF = "club.views"
SQLITE = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
DEFAULT = json.loads(os.environ.get("DATABASE", "null")) or SQLITE
DATABASES = {"default": DEFAULT, "replica": {**DEFAULT, "TEST": {"MIRROR": "default"}}, "archive": dict(SQLITE)}
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = True
