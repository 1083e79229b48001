"""A call may give up under contention only in a way that its caller can recognize."""

import pytest

import fencepost
from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Runner
from tests.check_files import write_check_file
from tests.corpus import source_of


@pytest.mark.slow
def test_with_a_model_the_declaration_is_refused(tmp_path):
    with pytest.raises(ConfigError, match="busy cannot be used with a MODEL"):
        Runner(
            write_check_file(tmp_path, source_of("calls/limiter_with_a_model") + "allow = fencepost.busy(False)(allow)")
        )


@pytest.mark.parametrize("arguments", [(), (len,), (int,)])
def test_the_decorator_needs_results(arguments):
    with pytest.raises(TypeError, match=r"as in @fencepost.busy\(False\)"):
        fencepost.busy(*arguments)
