"""A site for the tests of django-todo, whose wheel has no settings."""

SECRET_KEY = "only for this example"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db.sqlite3"}}
ROOT_URLCONF = "site_urls"
SITE_ID = 1
STATIC_URL = "/static/"
INSTALLED_APPS = [
    "django.contrib.auth",
    "django.contrib.contenttypes",
    "django.contrib.messages",
    "django.contrib.sessions",
    "django.contrib.sites",
    "dal",
    "dal_select2",
    "todo",
]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
]
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True}]
# With the default hasher, creating the users would be most of the plain run, and the overhead would look small.
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]

TODO_DEFAULT_ASSIGNEE = None
TODO_DEFAULT_LIST_SLUG = "tickets"
TODO_MAIL_USER_MAPPER = None
TODO_PUBLIC_SUBMIT_REDIRECT = "/"
