"""Decides what becomes of a race or a crash whose outcome no serial order explains. Runs in an examiner.

Most such outcomes hurt nobody. Two clicks on "delete" may give a 500, say, where the second would have got a 404. So
triage takes two steps:

1. It names the *symptom*, by comparing the responses, rows and effects with those of the nearest correct run
   (``races.py``, ``crashes.py``). If there is none, it names the rule that dismisses the outcome.
2. It looks for *evidence* of a consequence (``evidence.py``). With that, the symptom is an error, and otherwise a note.

The invariants are:

- Nothing is dropped in silence. Each rejected outcome yields a ``Harm``, or a ``Rule`` by which the caller counts it.
- A harm is a note until ``Harm.shown_by`` gives it a proof, or the user raises its symptom.
- A guess may rank a harm, but only a proof or the user may dismiss one. What is set aside as a log for its name is
  compared in a second pass. Only the user's declarations, and Django's session tables, are left out for good.
- A harm that one of the ``EXCUSES`` ranks gives way to any other, and no later request is asked about it.
- ``accepted-twice`` needs a serial run that refuses one request, and two requests that each go through with it.
- A harm keeps all of its ``extra`` and ``missing`` changes, so that a later request can still change its rank.

For example, a view closes an order unless it is closed, and then inserts a row. Two clicks insert two. If the row only
says "closed", it is a record of the change, and that is a note. If it has an amount or a carrier, someone has gained a
payment or a shipment, and that is an error.

The reverse was tried and given up: if every outcome is an error unless a rule excuses it, each application needs new
excuses, and those hide the bugs of the next one.
"""
