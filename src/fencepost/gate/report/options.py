"""The options of the command line that only change what is reported."""

from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class ReportOptions:
    """Each field gets the value of the flag with its name, and any report can read it from ``Run.options``."""

    pin: bool = False
    issue: bool = False
