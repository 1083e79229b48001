from django.db import models


class Tidy(models.Model):
    name = models.CharField(max_length=20, default="")

    class Meta:
        abstract = True

    def save(self, *args, **kwargs):
        self.name = self.name.strip()
        super().save(*args, **kwargs)


class Reader(Tidy):
    fines = models.IntegerField(default=0)


class Card(Tidy):
    reader = models.OneToOneField(Reader, models.CASCADE)


class Shelf(Tidy):
    pass


class Till(Tidy):
    cents = models.IntegerField(default=0)
