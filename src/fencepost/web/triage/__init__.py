"""Decides what becomes of a race or a crash whose outcome no serial order explains.

Most such outcomes hurt nobody. Two clicks on "like" may both set the flag, say, where the second would have cleared it.
So triage takes two steps:

1. It names the *symptom*, by comparing the responses, rows and effects with those of the nearest correct run
   (``races.py``, ``crashes.py``). If it finds none, it names the rule that dismisses the outcome.
2. It chooses the *rule* that ranks the symptom as an error or a note (``ranking.py``). ``data/rules.py`` has them all.
   The rank follows the consequence: the code has tried to prevent the outcome, an effect is repeated, or a value is
   wrong. Changes on which nothing seems to depend are set aside first, and are a note by themselves (``minor.py``).

The invariants are:

- Nothing is dropped in silence. Each rejected outcome yields a ``Harm``, or a ``Rule`` by which the caller counts it.
- A name may rank a harm, but never dismiss it. What is set aside as a log for its name is compared in a second pass,
  and any harm there is a note. Only the user's declarations, and Django's session tables, are left out for good.
- ``accepted-twice`` needs a serial run that refuses one request, and two requests that each go through with it.
- A note keeps all of its ``extra`` and ``missing`` changes, so that further evidence can make an error of it.
- The rank of a harm is final. Whatever skips work because of a finding, as ``Worklist`` does, sees the rank that the
  report will show.

For example, a view inserts into ``payment_history`` unless it finds a row there. It reads the table before it inserts,
so that is no log, and two inserts are the error ``accepted-twice``. If it only appends to that table, a surplus row is
a note. If the table is called ``payments`` instead, the row is data like any other.

Reporting every rejected outcome was tried and given up, since a few real bugs then drown in harmless differences. Going
by the statements alone does not work either: an audit trail and a ledger are both written and never read. Only what
their rows hold tells them apart, and not always.
"""
