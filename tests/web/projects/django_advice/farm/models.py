from django.db import models


class Bed(models.Model):
    pause_days = models.IntegerField(default=7)


class Feeding(models.Model):
    bed = models.ForeignKey(Bed, models.CASCADE)
    given_at = models.DateTimeField(auto_now_add=True)


class Silo(models.Model):
    kilograms = models.IntegerField(default=120)


class Load(models.Model):
    silo = models.ForeignKey(Silo, models.CASCADE)
    is_tipped = models.BooleanField(default=False)


class Hive(models.Model):
    label = models.TextField()


class Goat(models.Model):
    name = models.TextField()


class Tank(models.Model):
    name = models.TextField()
    litres = models.IntegerField(default=0)
    salt = models.IntegerField(default=0)


class Tour(models.Model):
    limit = models.IntegerField(default=-1)


class Guest(models.Model):
    tour = models.ForeignKey(Tour, models.CASCADE)


class Gauge(models.Model):
    code = models.TextField(primary_key=True)
    level = models.IntegerField(default=0)


class Scale(models.Model):
    grams = models.IntegerField(default=5)


class Crate(models.Model):
    is_weighed = models.BooleanField(default=False)


class Letter(models.Model):
    text = models.TextField(unique=True)


class Postbox(models.Model):
    kilograms = models.IntegerField(default=0)


class Helper(models.Model):
    name = models.TextField(unique=True)


class Locker(models.Model):
    helper = models.OneToOneField(Helper, models.CASCADE)
    litres = models.IntegerField()


class Delivery(models.Model):
    pass


class Complaint(models.Model):
    pass
