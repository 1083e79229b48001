"""PostgreSQL under the scheduler: each statement that passes through the proxy is a step.

``backend`` serves both ``fencepost.race`` and the gate. ``database`` adds what ``race`` needs to repeat an execution.
Nothing here requires a particular driver, since installing one can change which driver the code under test picks.
"""
