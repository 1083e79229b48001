from django.db import transaction
from django.urls import path

from club import views

urlpatterns = [
    path(f"{name}/<int:pk>", transaction.atomic(view))
    for name, view in vars(views).items()
    if getattr(view, "__module__", None) == views.__name__
]
