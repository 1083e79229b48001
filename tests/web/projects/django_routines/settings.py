import json
import os

SECRET_KEY = "demo"
ROOT_URLCONF = "bank.views"
DATABASES = {"default": json.loads(os.environ["DATABASE"])}
USE_TZ = True
