import inspect

from django.urls import path

from bakery import alarms, callers, dates, dismissals

VIEWS = [
    function
    for module in (alarms, callers, dates, dismissals)
    for _, function in inspect.getmembers(module, inspect.isfunction)
    if function.__module__ == module.__name__ and list(inspect.signature(function).parameters) == ["request"]
]
urlpatterns = [path(view.__name__, view) for view in VIEWS]
