"""The adapters for tasks and commands.

Each has ``MODULES``, and a ``hook`` that patches one of those once it is imported. It describes each call as a
``base.Call``, whose ``Delivery`` follows the source code of the library. An adapter for a queue can also describe a
task that a replay has enqueued, in a form that another fork of the same checkpoint can run.
"""
