SECRET_KEY = "demo"
INSTALLED_APPS = ["choir"]
ROOT_URLCONF = "choir.views"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = True
