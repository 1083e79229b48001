import uuid

from django.db import models


class Plan(models.Model):
    projects = models.IntegerField(default=10)


class Team(models.Model):
    plan = models.ForeignKey(Plan, on_delete=models.CASCADE)


class User(models.Model):
    name = models.CharField(max_length=20, unique=True)
    team = models.ForeignKey(Team, null=True, on_delete=models.CASCADE)
    balance = models.IntegerField(default=100)
    calls = models.SmallIntegerField(default=0)
    hits = models.IntegerField(default=0)
    points = models.IntegerField(default=0)


class Project(models.Model):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    team = models.ForeignKey(Team, on_delete=models.CASCADE)


class Upload(models.Model):
    user = models.ForeignKey(User, on_delete=models.CASCADE)
    size = models.IntegerField(default=20)
    created_at = models.DateTimeField(auto_now_add=True)


class Meter(models.Model):
    user = models.OneToOneField(User, on_delete=models.CASCADE)
    used = models.IntegerField(default=0)
