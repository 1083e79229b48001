from django.db import models


class Shop(models.Model):
    pass


class Oven(models.Model):
    shop = models.ForeignKey(Shop, models.CASCADE, null=True)
    loaves = models.IntegerField(default=0)
    trays = models.IntegerField(default=5)
    glances = models.IntegerField(default=0)
    remarks = models.CharField(max_length=200, default="")
    is_hot = models.BooleanField(default=False)


class Batch(models.Model):
    oven = models.ForeignKey(Oven, models.CASCADE)
    is_baked = models.BooleanField(default=False)


class Till(models.Model):
    cents = models.IntegerField(default=100)


class Order(models.Model):
    pass


class Line(models.Model):
    order = models.ForeignKey(Order, models.CASCADE)


class Regular(models.Model):
    email = models.CharField(max_length=50)


class Recipe(models.Model):
    name = models.CharField(max_length=50, unique=True)


class Plan(models.Model):
    paid_until = models.DateTimeField(null=True)
    remind_at = models.DateTimeField(null=True)
    stamped_at = models.DateTimeField(null=True)
    seen_at = models.DateTimeField(null=True)
    title = models.CharField(max_length=50, default="")
    is_charged = models.BooleanField(default=False)


class Period(models.Model):
    end = models.DateTimeField()


class Account(models.Model):
    reference = models.CharField(max_length=50)
    credits = models.IntegerField(default=0)


class Event(models.Model):
    key = models.CharField(max_length=50)


class Cake(models.Model):
    name = models.CharField(max_length=50)
    slug = models.SlugField()
    stock = models.IntegerField(default=3)

    def save(self, *arguments, **options):
        self.slug = self.name.lower()
        super().save(*arguments, **options)
