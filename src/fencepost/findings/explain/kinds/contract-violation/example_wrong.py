import re


class BadLine(Exception):
    pass


def parse_line(line):
    match = re.fullmatch(rb"EVENT (0|[1-9]\d*) (0|-?[1-9]\d*)\n", line)
    if not match:
        raise BadLine(line)
    return int(match[1]), int(match[2])
