"""The reference of the harness agrees with the declared operations."""

import re

from chaos.targets import PROJECT_ROOT
from model.operations import COMMITTED, QUEUE, RECEIVER, ROLLED_BACK


def test_the_manual_lists_each_fault_hook():
    section = (PROJECT_ROOT / "docs/harness.md").read_text().partition("## Fault hooks")[2].partition("\n## ")[0]
    rows = re.findall(r"^\| `(\w+)` \| (.*) \|$", section, re.MULTILINE)
    shown = {name: dict.fromkeys(re.findall(r"`(.*?)`", hooks), ROLLED_BACK) for name, hooks in rows}
    declared = {each.name: each.hooks for each in (*QUEUE, *RECEIVER) if each.hooks}
    assert {name: hooks | {"after-commit": COMMITTED} for name, hooks in shown.items()} == declared
