"""The lines of progress, which a command prints or not depending on its speed."""

import re

_BEGINNINGS = [
    r"loading the check files",
    r"searching .*: [\d,]+ sequences? of calls",
    r"\d+ of \d+ checks, ",
    r"this is a long run: ",
    r"so far: ",
    r"fencepost: (examined|trying) ",
]
PROGRESS_LINE = re.compile(rf"^({'|'.join(_BEGINNINGS)}).*\n", re.MULTILINE)
