from django.db import models


class Album(models.Model):
    stage = models.IntegerField(default=1)
    blurb = models.TextField(null=True)  # noqa: DJ001 - as in many projects
    royalties = models.IntegerField(default=0)
    track_count = models.IntegerField(default=3)


class Track(models.Model):
    slot = models.IntegerField()


class Milestone(models.Model):
    album = models.ForeignKey(Album, models.CASCADE)
    at = models.DateTimeField(auto_now_add=True)
    what = models.TextField()
    new_stage = models.IntegerField()


class Advance(models.Model):
    album = models.ForeignKey(Album, models.CASCADE)
    at = models.DateTimeField(auto_now_add=True)
    what = models.TextField()
    cents = models.IntegerField()


class Review(models.Model):
    album = models.ForeignKey(Album, models.CASCADE)
    stars = models.IntegerField()


class Listener(models.Model):
    address = models.TextField()
    at = models.DateTimeField(auto_now=True)


class Parcel(models.Model):
    album = models.ForeignKey(Album, models.CASCADE)
    at = models.DateTimeField(auto_now_add=True)
    carrier = models.TextField()


class Tag(models.Model):
    name = models.TextField(unique=True)
