from django.db import models


class Locker(models.Model):
    label = models.TextField(default="")
    coins = models.IntegerField(default=0)
