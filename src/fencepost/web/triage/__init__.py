"""Decides what becomes of a race or a crash whose outcome no serial order explains. Runs in an examiner.

Most such outcomes hurt nobody. Two clicks on "delete" may give a 500, say, where the second would have got a 404. So
triage takes two steps:

1. It names the *symptom*, by comparing the responses, rows and effects with those of the nearest correct run
   (``races.py``, ``crashes.py``). If there is no symptom, it names the rule that dismisses the outcome.
2. It looks for *evidence* of a consequence (``evidence.py``). With evidence, the symptom is an *error*, which fails the
   run. Otherwise it is a *note*.

For example, a view closes an order unless it is closed, and then inserts a row. Two clicks insert two. If the row only
says "closed", it is a record of the change, and that is a note. If it has an amount, or names a carrier instead,
someone has gained a payment or a shipment, and that is an error.

The reverse does not work: if every outcome is an error unless a rule excuses it, each application needs new excuses,
and those hide the bugs of the next one.

Terms
-----
actor
    The number of a request in a run: 0 for request A, and 1 for request B. In a *double submit*, both are the same.
alone, serial
    The correct runs: one request by itself, or one after the other. All runs begin with the same rows.
once, twice, crashed, retried
    The runs for a crash: the request alone, the request twice in a row, the crash, and the crash followed by a retry.
testbed
    The copy of the database on which these runs take place, and what they have shown about its tables.
change
    A new row, a deleted row or a changed cell. A change is *extra* if the nearest correct run lacks it, and *missing*
    if only that run has it. A counter that ends at 1 instead of 2 has one of each. Any time from the clock is ``TIME``.
outline
    The status of a response, with the target of a redirect.
accepted, refused
    A request is accepted if it gets the response that it gets alone, or one with which a serial run shows it to succeed
    as well. Otherwise it is refused; see ``baseline.py``.
success
    The response of an accepted request, unless it is an exception or an error status.
effect
    A mail, a queued task, or a call of an outside service.
subject
    The table or the effect that a finding is about. It is part of the key by which the user accepts the finding.
log
    A table that is named like one, and that no request reads before it inserts. ``changes`` leaves out its new rows,
    except in a run ``with_logs``.
harm, proof
    A ``Harm`` is a symptom with the ``Rule`` that ranks it. Its ``Proof`` is its evidence, with the row that shows it.
excuse
    A rule for an outcome that correct code often has; see ``EXCUSES``. It makes a note of the lowest rank.

``values.py`` has the terms for single values and rows, such as *typed*, *computed* and *record*.

Invariants
----------
- Nothing is dropped in silence. Each rejected outcome yields a ``Harm``, or a ``Rule`` by which the caller counts it.
- A harm is a note until ``Harm.shown_by`` gives it a proof, or the user raises its symptom.
- A guess may rank a harm, but only a certainty or the user may dismiss one. So the logs are compared in a second pass.
  Only the user's declarations, and Django's session tables, are left out for good.
- An excused harm gives way to any other, and no later request is asked about it.
- ``accepted-twice`` needs a serial run that refuses one request, and two successes in the race.
- A harm keeps all of its ``extra`` and ``missing`` changes, so that a later request can still change its rank.
"""
