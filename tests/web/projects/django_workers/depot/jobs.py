import click

from depot import billing


def renew(pk):
    billing.collect(pk)


class Scheduler:
    @classmethod
    def tick(cls, pk):
        billing.collect(pk)


@click.command()
@click.argument("pk", type=int)
def settle(pk):
    billing.collect(pk)
