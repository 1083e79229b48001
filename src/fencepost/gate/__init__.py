"""``fencepost gate``: runs the functions of a check file with every kind of fault, and compares them with a model.

One check, such as ``fencepost gate check_inbox.py::kill[take]``, involves four processes:

1. The *command* starts pytest with the plugin in ``plugin``. Each check is a test item, and they start by ``Priority``.
   This process never runs the code under test.
2. The *runner* (``runner/server.py``) enters the sandbox, starts the storage, installs the interceptors, and imports
   the check file into a ``Target``. A fork runs its setup function, whose data then takes the place of the empty
   storage. The runner explores the model once, which yields *scenarios*: a state, the calls that lead there, and a call
   to make in it. If the file has no model, two baseline processes make the calls without faults, and their results are
   the model (``inference``). With ``QueueGuarantees``, the scenarios come from ``queues``.
3. The *check* is a fork of the runner, so what the code under test keeps in memory cannot reach the next check.
   ``runner/supervisor.py`` watches it for hangs. One of the ``techniques`` gets a ``CheckContext`` with its budgets,
   and runs a ``Trial`` of the ``engine`` for each scenario and fault:

   - ``Snapshots`` restores the storage and the clock.
   - ``Invoker`` makes the call. Before each statement, the interceptor announces a *failpoint*, where the technique
     injects its fault.
   - ``Trial`` records the operations, and asks ``fencepost.model.linearizability`` which states can follow them.
   - ``Observer`` reads the storage. If no state explains the results and the observation, the trial raises
     ``Violation``. A result that is probably harmless (``diagnosis/leniency.py``) is kept as a warning.
   - If the file has ``EFFECTS``, ``EffectOracle`` repeats the calls in each order that explains the trial, and compares
     their effects.
4. The *victim*, for ``kill``, is a fork of the check that pauses at the failpoint and gets SIGKILL.

The check shrinks a violation, whose evidence is in ``violations``. ``diagnosis`` explains the bug, ``reproducer``
writes a program that shows it, and ``runner/confirmation.py`` runs that program in a new interpreter. The ``Result``
travels back to the command as JSON, where ``report`` merges the findings that share a cause. A check passes only if its
technique returns.

``building_blocks`` has the code that techniques share, and ``lock_techniques`` their versions for handles that hold a
lock. ``exercises`` and ``workers`` are the two other kinds of target. A whole worker has no model:
``runner/worker_suite.py`` starts real processes, and ``workers`` counts how often each job was done.
"""
