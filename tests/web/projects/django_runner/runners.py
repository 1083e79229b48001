import unittest

from desk.models import Card
from django.conf import settings
from django.test import Client, modify_settings
from django.test.runner import DiscoverRunner

from fencepost.django import Runner


def layer(name):
    return modify_settings(LAYERS={"append": name})


class Result(unittest.TextTestResult):
    def startTest(self, test):  # noqa: N802 - unittest's name
        super().startTest(test)
        test.enterContext(layer("result"))


class Suite(unittest.TestSuite):
    def run(self, result):
        with layer("suite"):
            return super().run(result)


class TextRunner(unittest.TextTestRunner):
    resultclass = Result

    def run(self, test):
        with layer("test_runner"):
            return super().run(test)


class Isolating(DiscoverRunner):
    """Sets something up in each place where a runner can."""

    test_suite = Suite
    test_runner = TextRunner

    def __init__(self, site, **options):
        super().__init__(**options)
        self.site = site

    @classmethod
    def add_arguments(cls, parser):
        super().add_arguments(parser)
        parser.add_argument("--site")

    def setup_test_environment(self, **options):
        super().setup_test_environment(**options)
        settings.LAYERS = [self.site]

    def setup_databases(self, **options):
        databases = super().setup_databases(**options)
        if options["aliases"]:
            Client().post("/open")
            assert Card.objects.exists()
        return databases

    def run_suite(self, suite, **options):
        with layer("run_suite"):
            return super().run_suite(suite, **options)


class OwnLoop(DiscoverRunner):
    test_suite = unittest.BaseTestSuite


class Extending(Runner):
    pass


class Unrelated:
    pass
