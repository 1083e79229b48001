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
