"""Most views under ``wrong/`` are safe from a double click, but not from a second user."""

from decimal import Decimal

from django.contrib.auth.models import User
from django.db import IntegrityError, transaction
from django.db.models import F
from django.urls import path
from django.utils import timezone
from rest_framework.decorators import api_view
from rest_framework.response import Response

from market.models import (
    Booking,
    Cart,
    Event,
    Invitation,
    Membership,
    Product,
    Redemption,
    Seat,
    SoleRedemption,
    Voucher,
    Wallet,
)

urlpatterns = []


def view(function):
    urlpatterns.append(path(function.__name__.replace("_", "/", 1), api_view(["POST"])(transaction.atomic(function))))
    return function


def check_out(request, products):
    cart = Cart.objects.select_for_update().get(pk=request.data["cart"])
    if cart.owner_id != request.user.pk or not cart.is_open:
        return Response(status=403)
    line = cart.line_set.get()
    if products.get(pk=line.product_id).stock < line.quantity:
        return Response(status=409)
    cart.is_open = False
    cart.save()
    Product.objects.filter(pk=line.product_id).update(stock=F("stock") - line.quantity)
    return Response()


@view
def wrong_checkout(request):
    return check_out(request, Product.objects)


@view
def right_checkout(request):
    return check_out(request, Product.objects.select_for_update())


@view
def wrong_redeem(request):
    voucher = Voucher.objects.get(code=request.data["code"])
    if voucher.redemption_set.exists():
        return Response(status=409)
    return create(Redemption, voucher=voucher, user=request.user)


@view
def right_redeem(request):
    voucher = Voucher.objects.get(code=request.data["code"])
    if SoleRedemption.objects.filter(voucher=voucher).exists():
        return Response(status=409)
    return create(SoleRedemption, voucher=voucher, user=request.user)


@view
def wrong_book(request):
    event = Event.objects.get(pk=request.data["event"])
    if event.booking_set.count() >= event.capacity:
        return Response(status=409)
    return create(Booking, event=event, user=request.user)


def create(model, **fields):
    try:
        with transaction.atomic():
            model.objects.create(**fields)
    except IntegrityError:
        return Response(status=409)
    return Response()


@view
def wrong_seat(request):
    seat = Seat.objects.get(pk=request.data["seat"])
    if seat.taken_by_id is not None:
        return Response(status=409)
    seat.taken_by = request.user
    seat.save()
    return Response()


@view
def right_seat(request):
    seat = Seat.objects.get(pk=request.data["seat"])
    is_taken = Seat.objects.filter(pk=seat.pk, taken_by=None).update(taken_by=request.user)
    return Response(status=200 if is_taken else 409)


@view
def wrong_join(request):
    invitation = Invitation.objects.get(pk=request.data["invitation"])
    if invitation.accepted_at:
        return Response(status=410)
    Membership.objects.get_or_create(user=request.user)
    invitation.accepted_at = timezone.now()
    invitation.save()
    return Response()


@view
def wrong_restock(request):
    """The rows do not show who has done this. The lock stops only a double click."""
    User.objects.select_for_update().get(pk=request.user.pk)
    product = Product.objects.get()
    product.stock += 1
    product.save()
    return Response()


@view
def wrong_sample(request):
    """Both users take as many steps, but only the seller's can lose an update."""
    product = Product.objects.get()
    product.stock = (product.stock if product.created_by_id == request.user.pk else F("stock")) - 1
    product.save()
    Membership.objects.create(user=request.user)
    return Response()


@view
def wrong_withdraw(request):
    amount = Decimal(request.data["amount"])
    if Wallet.objects.get(user=request.user).balance < amount:
        return Response(status=409)
    Wallet.objects.filter(user=request.user).update(balance=F("balance") - amount)
    return Response()


@view
def right_withdraw(request):
    amount = Decimal(request.data["amount"])
    if Wallet.objects.select_for_update().get(user=request.user).balance < amount:
        return Response(status=409)
    Wallet.objects.filter(user=request.user).update(balance=F("balance") - amount)
    return Response()


@view
def right_remove_product(request):
    """If two members of staff do this at once, both succeed. That hurts nobody."""
    deleted, _ = Product.objects.filter(pk=request.data["product"]).delete()
    return Response(status=200 if deleted else 404)
