from django.db import models


class Till(models.Model):
    total = models.IntegerField(default=0)
    visits = models.IntegerField(default=0)
