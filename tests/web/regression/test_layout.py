"""A regression test passes ruff's default rules and its formatter, whatever the names in it are."""

import itertools
import random
import subprocess
import sys
from dataclasses import replace
from unittest import mock

import pytest

from fencepost.findings.kinds import Symptom
from fencepost.web.data.options import Options
from fencepost.web.data.recordings import OrmName, RecordedUnit, Snapshot
from fencepost.web.data.results import Results
from fencepost.web.explanation.regression_tests import writer
from fencepost.web.explanation.regression_tests.probes import Probe
from fencepost.web.explanation.regression_tests.source import examination_lines
from fencepost.web.scenarios.rivals.rival import Rival, RivalKind
from fencepost.web.triage.harm import Harm
from tests.web.regression.support import finding

PIECES = ["a", "l", "id", "order", "subscription", "_", "_", "/", " ", "'", '"', "\\", "{x}", "ö", "注文", "fencepost."]


def sources(seed):
    """Yield a test with each kind of check."""
    generator = random.Random(seed)

    def text():
        return "".join(generator.choices(PIECES, k=generator.randint(1, generator.choice([3, 12, 40]))))

    def either(*options):
        return generator.choice(options)

    endpoint = either(f"POST /{text()}", f"task {text()}")
    recording = RecordedUnit(endpoint=endpoint, test=text(), code="200", orm=OrmName.DJANGO, snapshot=Snapshot({}))
    parts = [mock.Mock(delay_s=either(0, 3600), **{"replayer.recording": recording}) for _ in "AB"]
    contention = mock.Mock(
        rival=either(None, Rival(kind=either(*RivalKind), description="")), **{"scarcity.name": text()}
    )
    participants = writer.Participants(
        parts, parts[0].replayer, either(None, contention), generator.choice([False, True])
    )
    settings = either({}, {"ATOMIC_REQUESTS": True, "STRIPE_KEY": "x", "PLANS": {text(): [(text(),), 1.5, None]}})
    tests = writer.RegressionTestWriter(mock.Mock(), Options(settings=settings), Results())
    error = replace(finding(endpoint), other_test=either("", text()))
    harm = Harm(Symptom.EFFECT_BEFORE_COMMIT, text())
    probe = either(None, Probe(text(), text()), Probe(text(), text(), is_volatile=True))

    for details in ({}, {"invariant": text()}, {"is_exception": True}, {"effect": mock.Mock()}):
        found = mock.MagicMock(harm=replace(harm, **details), parts=parts)
        found.run.execution.schedule = generator.choices([0, 1], k=generator.randint(2, 90))
        found.twice.outlines = [text(), text()]
        found.baseline = mock.Mock(recording=recording, serial=[mock.Mock()], alone=[mock.Mock()])
        found.baseline.literal = found.baseline
        found.baseline.accepted.return_value = [not probe or generator.choice([False, True]) for _ in parts]
        counts = mock.Mock(side_effect=either([2, 1, 1], [1, 0, 0]))
        with mock.patch.multiple(writer, find_probe=mock.Mock(return_value=probe), count_effects=counts):
            written = [tests.for_race(error, found, participants), tests.for_crash(error, found)]
        written.append(tests.for_early_start(error, found, mock.Mock(**{"queued.name": text()})))
        for each in written:
            assert each.regression_test
            yield each.regression_test + "\n".join(examination_lines(either([], [text(), text()]))) + "\n"


@pytest.mark.slow
def test_ruff_accepts_each_test_as_it_is_written(tmp_path):
    for number, source in enumerate(itertools.chain.from_iterable(map(sources, range(40)))):
        (tmp_path / f"test_{number}.py").write_text(source, encoding="utf-8")
    for command in (["format", "--diff"], ["check", "--extend-select=I001"]):
        arguments = [sys.executable, "-m", "ruff", *command, "--isolated", "--no-cache"]
        process = subprocess.run(arguments, cwd=tmp_path, capture_output=True, text=True, check=False)  # noqa: S603 - our own command
        assert process.returncode == 0, process.stdout + process.stderr
