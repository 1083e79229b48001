SECRET_KEY = "demo"
INSTALLED_APPS = ["visits"]
ROOT_URLCONF = "visits.views"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = True
STATIC_URL = "/static/"
CACHES = {"default": {"BACKEND": "django.core.cache.backends.dummy.DummyCache"}}
