"""The adapters for tasks and commands. ``registry`` lists those for queues.

Each has ``MODULES``, and a ``hook`` that patches one of those once it is imported. It describes each call as a
``base.Call``, whose ``Delivery`` follows the source code of the library. An adapter for a queue also has ``STUBS``:
for the name of a module, the function that connects the module to the ``queues.Outbox`` of a replay.
"""
