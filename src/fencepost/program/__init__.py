"""The runtime of reproducers: functions that inject a fault into the middle of a call.

A short reproducer imports these functions. A standalone reproducer embeds their modules.
"""
