import uuid

from django.conf import settings
from django.db import models


class Order(models.Model):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    customer = models.ForeignKey(settings.AUTH_USER_MODEL, models.CASCADE)
    state = models.TextField(default="open")


class Stand(models.Model):
    is_open = models.BooleanField(default=False)


class Permit(models.Model):
    stand = models.ForeignKey(Stand, models.CASCADE)
    is_stamped = models.BooleanField(default=False)


class Shelf(models.Model):
    pass


class Jar(models.Model):
    shelf = models.ForeignKey(Shelf, models.CASCADE)


class Sign(models.Model):
    title = models.TextField(default="")
    color = models.TextField(default="")


class Till(models.Model):
    cash = models.IntegerField(default=100)


class Crate(models.Model):
    state = models.TextField(default="full")
