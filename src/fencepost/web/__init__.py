"""``pytest --fencepost``: finds races and crash bugs in the requests that the tests of a web application make.

A request is one sort of *unit of work*; tasks, commands and functions take the same path. Each step is a package.

In the processes of pytest:

- ``plugin`` starts the service and installs the recorder. Django's runner becomes the loop of a pytest session. A
  narrowed run only traces, and records in a second pass.
- ``adapters`` has the hook of a framework or a queue that sees the request, and that of an ORM, which sees its
  statements. Those of the drivers see the writes that bypass it. The test is compiled again, so that its direct calls
  are seen.
- ``recording`` forks a checkpoint before the request, and reads all rows before its first write. If the request does
  something new, it becomes a job.

``service`` is a process of its own. It queues the jobs of all test processes breadth first, and chooses pairs among
them. A job with notes waits for the *readers* of all tests. All forks share one budget of memory.

In an examining process:

- ``examiner`` takes the job through its scenarios, one stage at a time.
- ``scenarios`` searches the schedules of a double submit, two users, a rival, the last item or a pair, and the crashes.
- ``execution`` runs each schedule on a copy of the database, with the scheduler of ``race``. For each actor, the
  checkpoint forks a ``replay``, which serves the request in a sandbox and waits before each step.
- ``triage`` judges an outcome that no serial order explains: an error if there is evidence of harm, or else a note.
- ``explanation`` gives it a place, a timeline, advice and a regression test. A lock is first tried with edited code.

Back in pytest, ``reporting`` compares the findings with the accepted ones, and decides the exit status.

``data`` has the types that pass between these processes, and ``regression`` has the fixture of the generated tests.
"""
