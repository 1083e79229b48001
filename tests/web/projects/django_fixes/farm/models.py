from django.db import models


class Club(models.Model):
    pass


class Archer(models.Model):
    club = models.ForeignKey(Club, models.CASCADE, null=True)
    points = models.IntegerField(default=0)
    last_shot = models.TextField(default="")


class Pond(models.Model):
    carp = models.IntegerField(default=50)


class Plot(models.Model):
    is_let = models.BooleanField(default=False)


class Lease(models.Model):
    plot = models.ForeignKey(Plot, models.CASCADE)
    rent = models.IntegerField()


class Stable(models.Model):
    pass


class Horse(models.Model):
    stable = models.ForeignKey(Stable, models.CASCADE)


class Song(models.Model):
    likes = models.IntegerField(default=0)
    fans = models.ManyToManyField(Club)


class Breed(models.Model):
    name = models.TextField()


class Silo(models.Model):
    tons = models.IntegerField(default=9)

    def fill(self, tons):
        self.tons += tons
        self.save()


class Hive(models.Model):
    jars = models.IntegerField(default=0)


class Well(models.Model):
    liters = models.IntegerField(default=90)


class Trough(models.Model):
    liters = models.IntegerField(default=40)


class Gate(models.Model):
    fees = models.IntegerField(default=0)


class Guest(models.Model):
    pass


class Valid(models.Manager):
    def get_queryset(self):
        return super().get_queryset().filter(is_blocked=False)


class Purse(models.Model):
    cents = models.IntegerField(default=70)

    class Meta:
        abstract = True

    def top_up(self, cents):
        """Other models may inherit this, so its lock must not name `Card`."""
        self.cents += cents
        self.save()


class Card(Purse):
    is_blocked = models.BooleanField(default=False)
    valid = Valid()
    objects = models.Manager()


class Member(models.Model):
    email = models.TextField()
    status = models.TextField(default="active")


class Debt(models.Model):
    is_reminded = models.BooleanField(default=False)


class Dairy(models.Model):
    pass


class Bill(models.Model):
    dairy = models.ForeignKey(Dairy, models.CASCADE)
    number = models.IntegerField(null=True)
