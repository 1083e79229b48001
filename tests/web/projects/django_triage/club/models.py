from django.db import models


class SiteSettings(models.Model):
    title = models.CharField(max_length=50, default="Club")


class Member(models.Model):
    name = models.CharField(max_length=50, default="")
    balance = models.IntegerField(default=0)
    is_subscribed = models.BooleanField(default=False)
    admitted_at = models.DateTimeField(null=True)
    seen_at = models.DateTimeField(null=True)
    view_count = models.IntegerField(default=0)


class Export(models.Model):
    is_running = models.BooleanField(default=False)
    leased_until = models.DateTimeField(null=True)
    pages = models.IntegerField(default=0)


class Slide(models.Model):
    position = models.IntegerField()


class AuditLog(models.Model):
    text = models.CharField(max_length=50)


class Invoice(models.Model):
    is_paid = models.BooleanField(default=False)
    refunded_at = models.DateTimeField(null=True)
    number = models.IntegerField(default=0)


class Receipt(models.Model):
    invoice = models.OneToOneField(Invoice, on_delete=models.CASCADE)
