SECRET_KEY = "demo"
ROOT_URLCONF = "till"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
USE_TZ = True
