from django.conf import settings
from django.db import models


class Product(models.Model):
    stock = models.IntegerField()


class Sale(models.Model):
    """Without migrations, this foreign key makes ``migrate`` fail on PostgreSQL, though not on SQLite."""

    buyer = models.ForeignKey(settings.AUTH_USER_MODEL, on_delete=models.CASCADE)
