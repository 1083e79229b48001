from django.urls import path

from shop import views

urlpatterns = [
    path("buy/", views.buy),
    path("buy-conditionally/", views.buy_conditionally),
    path("buy-without-lock/", views.buy_without_lock),
    path("buy-in-two-transactions/", views.buy_in_two_transactions),
    path("stock/", views.stock),
]
