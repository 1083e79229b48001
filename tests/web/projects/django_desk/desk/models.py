from django.db import models


class Ticket(models.Model):
    is_closed = models.BooleanField(default=False)


class TicketLog(models.Model):
    ticket = models.ForeignKey(Ticket, models.CASCADE)


class Queue(models.Model):
    pass


class Mailbox(models.Model):
    queue = models.OneToOneField(Queue, models.CASCADE)


class Agent(models.Model):
    load = models.IntegerField(default=0)


class Assignment(models.Model):
    agent = models.ForeignKey(Agent, models.CASCADE)
