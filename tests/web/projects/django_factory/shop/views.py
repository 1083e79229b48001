from django.db import transaction
from django.http import HttpResponse
from django.shortcuts import get_object_or_404
from django.utils.decorators import method_decorator
from django.views import View
from django.views.decorators.http import require_POST
from rest_framework.response import Response
from rest_framework.viewsets import ViewSet

from shop.models import Wallet


class TopUp(View):
    def post(self, request, pk):
        wallet = Wallet.objects.get(pk=pk)
        wallet.balance += 10
        wallet.save()
        return HttpResponse()


@method_decorator(transaction.atomic, name="dispatch")
class Close(View):
    """The second of two requests gets a 404."""

    def post(self, request, pk):
        get_object_or_404(Wallet.objects.select_for_update(), pk=pk).delete()
        return HttpResponse()


class Withdraw(View):
    """It needs ATOMIC_REQUESTS on PostgreSQL."""

    def post(self, request, pk):
        wallet = Wallet.objects.select_for_update().get(pk=pk)
        wallet.balance -= 10
        wallet.save()
        return HttpResponse()


class Wallets(ViewSet):
    def reward(self, request, pk):
        wallet = Wallet.objects.get(pk=pk)
        wallet.balance += request.data["amount"]
        wallet.save()
        return Response({"balance": wallet.balance})


def create_wallet(request):
    Wallet.objects.create()


def staff_only(view):
    def wrapper(request):
        return view(request)

    return wrapper


def context_with_wallet(request):
    return {"wallet": Wallet.objects.create()}


@staff_only
@require_POST
def open_wallet(request):
    create_wallet(request)
    return HttpResponse()


def test_drive(request):
    Wallet.objects.create(balance=1)
    return HttpResponse()


@transaction.non_atomic_requests
async def open_later(request):
    await Wallet.objects.acreate()
    return HttpResponse()


@method_decorator(transaction.non_atomic_requests, name="dispatch")
class OpenLater(View):
    async def post(self, request):
        await Wallet.objects.acreate()
        return HttpResponse()


top_up = TopUp.as_view()
