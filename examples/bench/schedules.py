"""Compare ``fencepost.race`` with frontrun on the seven programs of race_programs.py: the verdicts, and the time.

Each measurement is a new process, and the tools take turns. Both use the same temporary server, and check the same
invariant. The time is that of the exploration, with the imports that it triggers, and without the start of the server.
"""

import argparse
import json
import subprocess
import sys
import time
from dataclasses import replace
from functools import partial
from statistics import median
from typing import NamedTuple

import psycopg
from race_programs import PROGRAMS, SEED, TOTALS, Program, execute

ROUNDS = 3
LAUNCHERS = {
    "fencepost": [sys.executable],
    "frontrun": [sys.executable, "-m", "frontrun.cli", sys.executable],  # preloads its library
}


class Measurement(NamedTuple):
    passed: bool
    seconds: float


def seed(url: str) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(SEED)


def act(url: str, program: Program, account: int, _state: None = None) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        program.function(connection, account)


def has_correct_totals(url: str, program: Program) -> bool:
    with psycopg.connect(url, autocommit=True) as connection:
        return bool(execute(connection, TOTALS) == program.totals)


def measure_fencepost(server: str, program: Program) -> Measurement:
    import fencepost  # noqa: PLC0415 - each process loads only its own tool

    with fencepost.postgres(server) as url:
        seed(url)
        actors = [partial(act, url, program, account) for account in (1, 2)]
        started = time.monotonic()
        try:
            passed = fencepost.race(*actors, check=lambda: has_correct_totals(url, program)).complete
        except fencepost.RaceFound:
            passed = False
        return Measurement(passed, time.monotonic() - started)


def measure_frontrun(url: str, program: Program) -> Measurement:
    import frontrun  # noqa: PLC0415 - each process loads only its own tool

    started = time.monotonic()
    result = frontrun.explore(
        setup=partial(seed, url),
        workers=[partial(act, url, program, account) for account in (1, 2)],
        invariant=lambda _state: has_correct_totals(url, program),
        reproduce_on_failure=1,  # as Fencepost does; the default is 10
    )
    return Measurement(result.property_holds, time.monotonic() - started)


def measure_in_new_process(tool: str, url: str, name: str) -> Measurement:
    command = [*LAUNCHERS[tool], __file__, "--measure", tool, name]
    process = subprocess.run(command, input=url, stdout=subprocess.PIPE, text=True, check=True)  # noqa: S603
    return Measurement(*json.loads(process.stdout.splitlines()[-1]))


def verdict(program: Program, measurements: list[Measurement]) -> str:
    if all(measurement.passed == program.is_correct for measurement in measurements):
        return "passes" if program.is_correct else "found"
    return "FALSE ALARM" if program.is_correct else "MISSED"


def compare(url: str) -> None:
    print("| Program | Fencepost | frontrun | Ratio |\n|---|---|---|---|")
    totals = dict.fromkeys(LAUNCHERS, 0.0)
    for name, program in PROGRAMS.items():
        measurements: dict[str, list[Measurement]] = {tool: [] for tool in LAUNCHERS}
        for _ in range(ROUNDS):
            for tool in LAUNCHERS:
                measurements[tool].append(measure_in_new_process(tool, url, name))
        cells = []
        seconds = {}
        for tool in LAUNCHERS:
            seconds[tool] = median(measurement.seconds for measurement in measurements[tool])
            totals[tool] += seconds[tool]
            cells.append(f"{verdict(program, measurements[tool])}, {seconds[tool]:.2f} s")
        print(f"| {name} | {' | '.join(cells)} | {seconds['fencepost'] / seconds['frontrun']:.2f} |", flush=True)
    ratio = totals["fencepost"] / totals["frontrun"]
    print(f"| all seven | {totals['fencepost']:.2f} s | {totals['frontrun']:.2f} s | {ratio:.2f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--measure", nargs=2, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.measure:
        tool, name = arguments.measure
        measure = measure_fencepost if tool == "fencepost" else measure_frontrun
        print(json.dumps(measure(sys.stdin.read(), PROGRAMS[name])))
        return

    from fencepost.storage.postgres.cluster import Cluster  # noqa: PLC0415 - the measuring processes must not load it
    from fencepost.storage.resources import Resources  # noqa: PLC0415

    with Resources() as resources:
        compare(replace(Cluster(resources).url, database="postgres").text)


if __name__ == "__main__":
    main()
