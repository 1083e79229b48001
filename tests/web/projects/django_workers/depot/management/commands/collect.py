from depot import billing
from django.core.management import BaseCommand


class Command(BaseCommand):
    def add_arguments(self, parser):
        parser.add_argument("pk", type=int)

    def handle(self, pk, **options):
        billing.collect(pk)
