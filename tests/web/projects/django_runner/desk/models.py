from django.db import models


class Card(models.Model):
    balance = models.IntegerField(default=10)
    visits = models.IntegerField(default=0)

    def reset(self):
        Card.objects.update(visits=0)
