from django.db import models


class Visit(models.Model):
    size = models.IntegerField(default=0)
