from django.db import models


class Singer(models.Model):
    name = models.CharField(max_length=40, unique=True)


class Feed(models.Model):
    is_active = models.BooleanField(default=True)


class Song(models.Model):
    title = models.CharField(max_length=40, unique=True)
    edited_at = models.DateTimeField(null=True)


class Verse(models.Model):
    song = models.ForeignKey(Song, on_delete=models.CASCADE)


class Card(models.Model):
    visits = models.IntegerField(default=10)
    last_room = models.CharField(max_length=20, default="")
