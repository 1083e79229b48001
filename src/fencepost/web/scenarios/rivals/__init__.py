"""Makes up a second request that competes with a recorded one, and the rows on which it does.

A double submit sends the very same request twice, so it misses each race that takes two requests which differ. A
``Rival`` says how the second one differs: it comes from another user (``twins``), is for another row (``siblings``), or
has fresh keys or a reversed list (``payloads``). With any of them, ``scarcity`` and ``history`` may leave enough for
only one request. ``worklist`` decides which of these contentions are raced.

Invariants
----------
- All of this is guesswork, which only chooses what to run. A contention is raced only if each request, by itself, does
  on its rows what the recorded one did in its test, and its race is judged against serial runs on the same rows.
- A finding says what was made up.

A second request that a test has really sent is a pair; see ``pairs``.
"""
