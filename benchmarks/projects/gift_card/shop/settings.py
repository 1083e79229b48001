import os

SECRET_KEY = "only for this example"
INSTALLED_APPS = ["shop"]
ROOT_URLCONF = "shop.urls"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db.sqlite3"}}
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"

# The stress test needs PostgreSQL: SQLite refuses the second request, so the bug cannot occur there.
if url := os.environ.get("STRESS_DATABASE"):
    from psycopg.conninfo import conninfo_to_dict

    options = conninfo_to_dict(url)
    name = options.pop("dbname")
    DATABASES["default"] = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": name,
        "OPTIONS": options,
        "TEST": {"NAME": f"{name}_test"},  # with this prefix, the benchmark drops it even after Ctrl-C
    }
