from django.db import models


class Ticket(models.Model):
    is_used = models.BooleanField(default=False)
    pin = models.CharField(max_length=64, default="")
    last_seen = models.DateTimeField(null=True)
    visits = models.IntegerField(default=10)
    scans = models.IntegerField(default=0)


class Usher(models.Model):
    password = models.CharField(max_length=64, default="")
    is_active = models.BooleanField(default=False)


class SeatHistory(models.Model):
    seat = models.IntegerField()


class Trail(models.Model):
    is_first = models.BooleanField()


class DoorLog(models.Model):
    is_first = models.BooleanField()
