from django.contrib.auth.models import User
from django.db import models


class Club(models.Model):
    places = models.IntegerField(default=50)
    all_approved_at = models.DateTimeField(null=True)


class Member(models.Model):
    club = models.ForeignKey(Club, models.CASCADE)
    user = models.ForeignKey(User, models.CASCADE)
    role = models.CharField(max_length=20, default="admin")

    class Meta:
        unique_together = ("club", "user")


class Booking(models.Model):
    start = models.IntegerField()
    end = models.IntegerField()


class Invoice(models.Model):
    club = models.ForeignKey(Club, models.CASCADE)
    number = models.IntegerField(null=True)


class Application(models.Model):
    club = models.ForeignKey(Club, models.CASCADE)
    is_approved = models.BooleanField(default=False)


class Order(models.Model):
    status = models.CharField(max_length=20, default="paid")
    remark = models.CharField(max_length=20, default="none")


class Entry(models.Model):
    club = models.ForeignKey(Club, models.CASCADE)
    key = models.CharField(max_length=40, unique=True, null=True)  # noqa: DJ001
    terms = models.CharField(max_length=20, default="free")


class Racket(models.Model):
    loans = models.IntegerField(default=0)
