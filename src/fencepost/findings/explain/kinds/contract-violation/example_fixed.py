import re


class BadLine(Exception):
    pass


def parse_line(line):
    match = re.fullmatch(rb"EVENT (0|[1-9]\d*) (0|-?[1-9]\d*)\n", line)
    if not match or abs(int(match[2])) > 1000:
        raise BadLine(line)
    return int(match[1]), int(match[2])
