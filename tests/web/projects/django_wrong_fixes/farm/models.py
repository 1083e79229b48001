from django.db import models


class Barn(models.Model):
    bales = models.IntegerField(default=30)

    def stock_up(self):
        self.bales += 10
        self.save()


class Till(models.Model):
    balance = models.IntegerField(default=0)


class Plot(models.Model):
    is_let = models.BooleanField(default=False)


class Lease(models.Model):
    plot = models.ForeignKey(Plot, models.CASCADE)
    rent = models.IntegerField()
