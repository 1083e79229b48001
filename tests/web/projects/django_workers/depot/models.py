import uuid

from django.db import models


class Invoice(models.Model):
    is_paid = models.BooleanField(default=False)
    is_approved = models.BooleanField(default=False)
    label = models.TextField(default="")
    reminders = models.IntegerField(default=0)


class Parcel(models.Model):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    label = models.TextField(default="")
