"""The technique ``power_cut``: the power fails at each point of a sequence of calls.

- ``recorder`` turns the ``stops`` of a traced process into ``events``.
- ``simulator`` replays the events on a disk that consists of ``units``. ``crash_states`` chooses the states that a
  power loss could leave, and ``ext4`` narrows them down to the states that ext4 allows.
- ``outages`` applies both steps to a sequence of calls, and ``losses`` describes what each resulting disk lacks.
- ``disk_checker`` opens each disk, and works out which calls it holds, with the help of ``subsets``.
"""
