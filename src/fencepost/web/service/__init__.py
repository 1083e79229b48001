"""Queues the requests of all test processes as jobs, and hands the jobs to examiners.

The service is a process of its own, which ``launcher.py`` starts. ``server.py`` receives the messages, and passes them
to the ``Coordinator``. That class holds the only lock for a queue, and for three planners which do not know each other:

- ``backlog.py`` is the queue. It decides which job an examiner takes next.
- ``pairing.py`` adds a job for each pair of requests that is worth a race.
- ``reviews.py`` decides which readers are asked about which notes.
- ``fixes.py`` adds the jobs that try a fix, once all other jobs have ended.

``reruns.py`` foresees which tests the first two will need, so that a narrowed run records no others.
``accounting.py`` checks that such a run has examined each affected request that writes.

Terms
-----
job, stage
    A job is one request, or a pair of requests, to be examined. An *examiner* is a worker process, which runs one
    stage of one job at a time.
checkpoint, branch
    A checkpoint is a fork of a test process, made just before a request. A job uses up a branch, which is a fork of a
    checkpoint. Both are represented by a ``Channel``, and closing the channel ends the process.
footprint
    The tables and columns that a request reads, changes and locks. The first stage of its job finds them out.
partner
    A request that ``--fencepost-changed`` does not examine, but may race against a request that an edit affects.
discovered function
    A function that a test calls directly. It is examined like a request, but with less urgency.
note, reader, review
    A note is a finding that does not fail the run. A reader is a request of any test that uses the tables which the
    note leaves wrong. A review is the last stage of a job: if a reader then goes wrong, the note becomes an error.
retest
    A job that is repeated with the edits of a possible fix.
"""
