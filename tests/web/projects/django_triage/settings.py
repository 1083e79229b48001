SECRET_KEY = "demo"
INSTALLED_APPS = ["club", "django.contrib.sessions"]
ROOT_URLCONF = "club.views"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = True
MIDDLEWARE = ["django.contrib.sessions.middleware.SessionMiddleware", "club.views.load_settings"]
