"""Tests that run only if a label names them."""

import signal
import unittest


class Mixed(unittest.TestCase):
    def test_a_subtest_fails(self):
        for number in range(2):
            with self.subTest(number):
                assert number

    @unittest.expectedFailure
    def test_fails_as_expected(self):
        self.fail()

    def test_passes(self):
        pass

    def test_runs_a_suite_of_its_own(self):
        inner = unittest.TestSuite([unittest.FunctionTestCase(self.fail)])
        assert inner.run(unittest.TestResult()).failures

    def test_skips(self):
        self.skipTest("not today")


class Broken(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        raise RuntimeError

    def test_never_runs(self):
        pass


class BrokenLate(unittest.TestCase):
    @classmethod
    def tearDownClass(cls):
        raise RuntimeError

    def test_passes(self):
        pass


class Interrupted(unittest.TestCase):
    def test_ctrl_c(self):
        signal.raise_signal(signal.SIGINT)

    def test_never_runs(self):
        self.fail()


def load_tests(loader, tests, pattern):
    generated = unittest.FunctionTestCase(lambda: None)
    return unittest.TestSuite([generated, *map(loader.loadTestsFromTestCase, [Mixed, Broken])])
