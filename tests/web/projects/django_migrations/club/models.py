from django.db import models


class Member(models.Model):
    name = models.CharField(max_length=50)
    credit = models.IntegerField(default=0)


def founder():
    return "ann"
