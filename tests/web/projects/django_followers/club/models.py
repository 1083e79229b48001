from django.db import models


class Court(models.Model):
    is_booked = models.BooleanField(default=False)
    is_lit = models.BooleanField(default=False)
    is_swept = models.BooleanField(default=False)


class BookingLog(models.Model):
    court = models.ForeignKey(Court, models.CASCADE)
    user = models.ForeignKey("auth.User", models.CASCADE)


class LightLog(models.Model):
    court = models.ForeignKey(Court, models.CASCADE)


class SweepLog(models.Model):
    court = models.ForeignKey(Court, models.CASCADE)


class Tab(models.Model):
    total = models.IntegerField(default=0)


class Drink(models.Model):
    tab = models.ForeignKey(Tab, models.CASCADE)


class Team(models.Model):
    pass


class Player(models.Model):
    user = models.OneToOneField("auth.User", models.CASCADE)
    team = models.ForeignKey(Team, models.CASCADE)


class Shirt(models.Model):
    player = models.OneToOneField(Player, models.CASCADE)
    size = models.TextField(unique=True)
