from django.contrib.auth.models import User
from django.db import models


class Product(models.Model):
    created_by = models.ForeignKey(User, on_delete=models.CASCADE)
    weight = models.IntegerField(default=500)
    stock = models.IntegerField()


class Cart(models.Model):
    owner = models.ForeignKey(User, on_delete=models.CASCADE)
    is_open = models.BooleanField(default=True)


class Line(models.Model):
    cart = models.ForeignKey(Cart, on_delete=models.CASCADE)
    product = models.ForeignKey(Product, on_delete=models.CASCADE)
    quantity = models.IntegerField()


class Voucher(models.Model):
    code = models.CharField(max_length=20, unique=True)


class Redemption(models.Model):
    voucher = models.ForeignKey(Voucher, on_delete=models.CASCADE)
    user = models.ForeignKey(User, on_delete=models.CASCADE)

    class Meta:
        unique_together = ("voucher", "user")


class SoleRedemption(models.Model):
    voucher = models.OneToOneField(Voucher, on_delete=models.CASCADE)
    user = models.ForeignKey(User, on_delete=models.CASCADE)


class Event(models.Model):
    owner = models.ForeignKey(User, on_delete=models.CASCADE)
    capacity = models.IntegerField()


class Booking(models.Model):
    event = models.ForeignKey(Event, on_delete=models.CASCADE)
    user = models.ForeignKey(User, on_delete=models.CASCADE)

    class Meta:
        unique_together = ("event", "user")


class Seat(models.Model):
    taken_by = models.ForeignKey(User, null=True, on_delete=models.SET_NULL)


class Invitation(models.Model):
    accepted_at = models.DateTimeField(null=True)


class Membership(models.Model):
    user = models.OneToOneField(User, on_delete=models.CASCADE)


class Wallet(models.Model):
    user = models.OneToOneField(User, on_delete=models.CASCADE)
    balance = models.DecimalField(max_digits=8, decimal_places=2)
