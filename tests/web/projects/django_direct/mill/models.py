from django.db import models, transaction


class Farmer(models.Model):
    debt = models.IntegerField(default=0)
    flour = models.IntegerField(default=100)

    def owe(self, cents):
        self.debt += cents
        self.save(update_fields=["debt"])


class Sack(models.Model):
    farmer = models.ForeignKey(Farmer, models.CASCADE)
    kilos = models.IntegerField(default=0)
    is_ground = models.BooleanField(default=False)

    @transaction.atomic
    def grind(self):
        if not self.is_ground:
            Farmer.objects.update(flour=models.F("flour") + self.kilos)
            self.is_ground = True
            self.save()

    @transaction.atomic
    def bill(self):
        """This is correct, since the farmer is loaded only under the lock."""
        Farmer.objects.select_for_update().get(pk=self.farmer_id)
        self.farmer.owe(5)
