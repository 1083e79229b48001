"""A real project would parse DATABASE_URL with dj-database-url or django-environ."""

import os
from urllib.parse import unquote, urlsplit

SECRET_KEY = "only for tests"
ALLOWED_HOSTS = ["testserver"]
INSTALLED_APPS = ["shop"]
ROOT_URLCONF = "shop.urls"
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"

url = urlsplit(os.environ.get("DATABASE_URL", ""))
if url.scheme == "postgresql":
    DATABASES = {
        "default": {
            "ENGINE": "django.db.backends.postgresql",
            "NAME": url.path.lstrip("/"),
            "HOST": unquote(url.hostname or ""),
            "PORT": url.port,
            "USER": url.username,
            "PASSWORD": url.password,
        }
    }
else:
    DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db.sqlite3"}}
