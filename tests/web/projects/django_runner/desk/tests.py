from django.test import Client, TestCase, TransactionTestCase, tag

from desk.models import Card


class Payments(TestCase):
    @tag("money")
    def test_pay(self):
        self.client.post("/pay")


class Visits(TestCase):
    @classmethod
    def setUpTestData(cls):
        Client().post("/visit")

    def test_visit(self):
        Card.objects.get().reset()


class Flushing(TransactionTestCase):
    def test_that_deletes_the_seeded_rows(self):
        pass
