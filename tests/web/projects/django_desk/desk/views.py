"""By the rows alone, each of these flaws would be a note. A later request or an invariant shows that it matters."""

from django.db.models import F
from django.http import HttpResponse
from django.urls import path

from desk.models import Agent, Assignment, Mailbox, Queue, Ticket, TicketLog


def close(_request):
    ticket = Ticket.objects.get()
    if not ticket.is_closed:
        Ticket.objects.update(is_closed=True)
        TicketLog.objects.create(ticket=ticket)
    return HttpResponse()


def show_closing(_request):
    return HttpResponse(TicketLog.objects.get().ticket_id)


def add_queue(_request):
    queue = Queue.objects.create()
    Mailbox.objects.create(queue=queue)
    return HttpResponse()


def list_queues(_request):
    return HttpResponse([queue.mailbox.id for queue in Queue.objects.all()])


def assign(_request):
    Assignment.objects.create(agent=Agent.objects.get())
    Agent.objects.update(load=F("load") + 1)
    return HttpResponse()


urlpatterns = [path(view.__name__, view) for view in (close, show_closing, add_queue, list_queues, assign)]
