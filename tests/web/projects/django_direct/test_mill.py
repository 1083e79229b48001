from django.db import transaction
from django.test import RequestFactory, TestCase
from mill import services, views
from mill.models import Farmer, Sack


class MillTests(TestCase):
    def setUp(self):
        self.farmer = Farmer.objects.create()
        services.add_opening_balance()
        self.farmer.refresh_from_db()

    def post(self, view):
        request = RequestFactory().post("/")
        request.user = self.farmer
        return view(request)

    def test_a_method_with_an_unsaved_change(self):
        sack = services.first_sack(self.farmer)
        sack.kilos = 7
        with self.assertNumQueries(4):
            sack.grind()

    def test_an_object_that_holds_an_instance(self):
        services.Counter([self.farmer]).small_bag()

    async def test_a_coroutine(self):
        await services.weigh(await Sack.objects.acreate(farmer=self.farmer))

    def test_a_view_through_a_helper(self):
        self.post(views.tip)

    def test_a_helper_of_a_method(self):
        self.farmer.owe(5)

    def test_the_method_that_locks_for_it(self):
        Sack.objects.create(farmer=self.farmer).bill()

    def test_a_helper_of_a_request(self):
        services.add_fee()

    def test_the_request_that_locks_for_it(self):
        services.add_opening_balance()
        self.client.post("/fee")

    def test_a_function_that_needs_a_transaction(self):
        with transaction.atomic():
            services.lend_under_lock()

    def test_a_function_that_seldom_writes(self):
        for day in range(10):
            services.waive(is_due=day == 9)
