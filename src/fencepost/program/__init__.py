"""The tools that a reproducer program imports: functions that inject a fault into a call or into a worker.

Users keep their reproducers, so the module and the name of each tool are public. Some checks call the same tools, so
that a check and its reproducer inject the same fault.

A standalone reproducer embeds the modules of its tools, and every module of Fencepost that they import. Each import in
this package therefore makes bug reports longer.
"""
