from depot import bank
from depot.models import Invoice, Parcel


def collect(pk):
    if not Invoice.objects.get(pk=pk).is_paid:
        bank.charge(pk)
        Invoice.objects.filter(pk=pk).update(is_paid=True)


def label(pk):
    Parcel.objects.get(pk=pk)
    Parcel.objects.filter(pk=pk).update(label="printed")
