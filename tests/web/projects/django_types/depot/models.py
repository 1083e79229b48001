import uuid

from django.db import models


class PlaceField(models.TextField):
    def db_type(self, connection):
        return "no_such_type" if connection.vendor == "postgresql" else "text"


class Crate(models.Model):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    count = models.IntegerField(default=0)


class Truck(models.Model):
    id = models.AutoField(primary_key=True)
    place = PlaceField()
