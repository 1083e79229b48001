from django.db import transaction
from django.db.models import Count, F
from django.http import JsonResponse

from shop.models import Order, Product


@transaction.atomic
def buy(request):
    product = Product.objects.select_for_update().get()
    return _sell(product)


@transaction.atomic
def buy_conditionally(request):
    if not Product.objects.filter(stock__gt=0).update(stock=F("stock") - 1):
        return JsonResponse({"error": "sold out"}, status=409)
    Order.objects.create(product=Product.objects.get())
    return JsonResponse({}, status=201)


@transaction.atomic
def buy_without_lock(request):
    return _sell(Product.objects.get())


def buy_in_two_transactions(request):
    with transaction.atomic():
        if not Product.objects.filter(stock__gt=0).update(stock=F("stock") - 1):
            return JsonResponse({"error": "sold out"}, status=409)
    with transaction.atomic():
        Order.objects.create(product=Product.objects.get())
    return JsonResponse({}, status=201)


def _sell(product):
    if product.stock < 1:
        return JsonResponse({"error": "sold out"}, status=409)
    product.stock -= 1
    product.save()
    Order.objects.create(product=product)
    return JsonResponse({}, status=201)


def stock(request):
    return JsonResponse(Product.objects.annotate(sold=Count("order")).values("stock", "sold").get())
