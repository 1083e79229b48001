from django.db import models


class Visit(models.Model):
    size = models.IntegerField(default=0)


class Item(models.Model):
    name = models.CharField(max_length=20)
    stock = models.IntegerField()
    sold = models.IntegerField(default=0)


class Shelf(models.Model):
    item = models.ForeignKey(Item, models.CASCADE, null=True)
    load = models.IntegerField(default=0)
