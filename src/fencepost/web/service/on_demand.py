"""Lowers a crash that has lost only rows which every reader creates on demand.

A sign-up crashes before ``profile_of(user)`` has added a profile. That is harmless if each page gets the profile from
the same function. The tests must show both: that a GET inserts such a row there, and that no GET reads it elsewhere.
"""

from collections.abc import Collection
from dataclasses import replace

from fencepost.storage.sql.summary import Verb
from fencepost.web.data.findings import Finding
from fencepost.web.data.rules import Evidence, Rule
from fencepost.web.data.writes import Use


def lowered_if_made_on_demand(finding: Finding, uses_of_gets: Collection[Use]) -> Finding:
    is_lost_data = finding.is_harmful and finding.evidence is Evidence.LOST_DATA and finding.lost_inserts
    if is_lost_data and all(_is_on_demand(insert, uses_of_gets) for insert in finding.lost_inserts):
        return replace(finding, rule=Rule.REPAIRED, regression_test="")
    return finding


def _is_on_demand(insert: Use, uses_of_gets: Collection[Use]) -> bool:
    uses = [use for use in uses_of_gets if use.table.lower() == insert.table.lower()]
    functions = {tuple((site.path, site.function) for site in use.stack) for use in uses}
    return len(functions) == 1 and any(map(insert.is_part_of, uses)) and any(use.verb is Verb.SELECT for use in uses)
