"""``report.html`` as a browser renders it."""

import re
from dataclasses import replace

import pytest
from selenium.webdriver import Keys
from selenium.webdriver.common.by import By

from fencepost.findings.diagnostics import Difference, Entry, Role
from fencepost.findings.kinds import Kind
from fencepost.gate.report.files import write_results
from fencepost.gate.results import Citation, Reproduction, Result, StateRow, Status
from fencepost.gate.stats import Stat, Stats
from tests.gate.report.samples import LOST_UPDATE, PARTIAL_WRITE, READ, WRITE, crowded, found, outcome_of, run_of

DESKTOP = 1280
PHONE = 360
MIN_CONTRAST = 4.5  # level AA of the Web Content Accessibility Guidelines

EVERYTHING = [
    found(reproducer=[f"print({'x' * 200!r})"], state=[StateRow("Row('a', 1)", "Row('a', 2)")]),
    found(PARTIAL_WRITE, "kill[set]", reproduction=Reproduction.NOT_SHOWN),
    found(PARTIAL_WRITE, "crowd[1]", reproduction=Reproduction.NOT_SHOWN),
    found(
        replace(crowded(4), location=READ, difference=Difference("get() returned", "x" * 300, "expected", ("1",))),
        "threads[1]",
        Status.WARNING,
        clauses=[Citation("A write is kept.", "the README")],
    ),
    found(replace(LOST_UPDATE, kind=Kind.HANG), "blocked[1]", Status.KNOWN),
    outcome_of("replay[1]", Result(Status.ERROR, "open() raised", ["# a hint"])),
    outcome_of("syscalls[1]", Result(Status.SKIPPED, "strace is not installed")),
    outcome_of("answers[all]", Result(Status.PASSED, output=["all:"], stats=Stats({Stat("results"): 4}))),
]

COLORS_OF_ALL_TEXT = """
const background = element => {
  const color = getComputedStyle(element).backgroundColor;
  return color === "rgba(0, 0, 0, 0)" ? background(element.parentElement) : color;
};
const hasText = element => [...element.childNodes].some(node => node.nodeType === Node.TEXT_NODE && node.data.trim());
return [...document.body.querySelectorAll("*")]
  .filter(hasText)
  .map(element => [getComputedStyle(element).color, background(element)]);
"""


@pytest.fixture
def show(browser, tmp_path):
    """Return a function that loads the page for some outcomes."""

    def load(*outcomes, width=DESKTOP, scheme="light"):
        write_results(run_of(*outcomes, directory=tmp_path))
        metrics = {"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": False}
        browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
        features = [{"name": "prefers-color-scheme", "value": scheme}]
        browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": features})
        browser.get((tmp_path / "report.html").as_uri())

    return load


def elements(browser, selector):
    return browser.find_elements(By.CSS_SELECTOR, selector)


def texts(browser, selector):
    return [element.text for element in elements(browser, selector)]


def luminance(color):
    channels = [int(number) / 255 for number in re.findall(r"\d+", color)]
    red, green, blue = (value / 12.92 if value <= 0.04045 else ((value + 0.055) / 1.055) ** 2.4 for value in channels)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def contrast(colors):
    darker, lighter = sorted(map(luminance, colors))
    return (lighter + 0.05) / (darker + 0.05)


def test_a_bug_is_shown_once_with_its_location_and_its_difference(browser, show):
    show(found(), found(name="threads[1]"))
    assert texts(browser, ".level, h3") == ["error[lost-update]", LOST_UPDATE.message]
    assert texts(browser, ".location, .source code") == ["settings.py:17 in Settings.set", WRITE.source]
    assert texts(browser, ".difference dd") == ["{'a': 1}", "{'a': 1, 'b': 2}"]
    assert texts(browser, ".difference mark") == [", 'b': 2"]
    assert "also found by threads" in texts(browser, ".remarks dd")


def thirty_findings():
    locations = [replace(WRITE, path=f"/shop/part{number % 3}.py", function=f"f{number}") for number in range(30)]
    return [found(replace(LOST_UPDATE, location=each), f"interleave[{each.function}]") for each in locations]


def test_many_findings_start_as_rows_that_open_with_the_keyboard(browser, show):
    show(*thirty_findings())
    assert texts(browser, ".ordinal") == [str(number) for number in range(1, 31)]
    assert not any(timeline.is_displayed() for timeline in elements(browser, ".timeline"))
    elements(browser, ".finding > summary")[4].send_keys(Keys.ENTER)
    assert [timeline.is_displayed() for timeline in elements(browser, ".timeline")] == [i == 4 for i in range(30)]


def test_a_link_of_the_index_opens_a_finding_of_that_file(browser, show):
    show(*thirty_findings())
    elements(browser, ".files summary")[0].click()
    assert texts(browser, ".files dt") == ["/shop/part0.py", "/shop/part1.py", "/shop/part2.py"]
    elements(browser, ".files dd:last-of-type a")[-1].click()
    (location,) = texts(browser, ".finding[open] .location")
    assert location.startswith("/shop/part2.py:")


def test_each_actor_has_a_column(browser, show):
    show(found())
    headings = elements(browser, ".timeline th")
    assert [heading.text for heading in headings] == ["process A", "process B"]
    in_second_column = [entry.rect["x"] >= headings[1].rect["x"] for entry in elements(browser, ".entry")]
    assert in_second_column == [entry.actor == 1 for entry in LOST_UPDATE.timeline]


def test_on_a_phone_each_change_of_actor_is_labeled(browser, show):
    show(found(), width=PHONE)
    script = "return getComputedStyle(arguments[0], '::before').content"
    labels = [browser.execute_script(script, cell) for cell in elements(browser, ".timeline td:not(:empty)")]
    assert labels == ['"process A"', "none", '"process B"', "none", "none", '"process A"']


def test_the_reproducer_opens_with_the_keyboard_and_links_to_its_file(browser, show, tmp_path):
    show(found())
    assert texts(browser, ".reproducer pre") == [""]
    elements(browser, ".reproducer summary")[0].send_keys(Keys.ENTER)
    assert texts(browser, ".reproducer pre") == ['print("lost")']
    (file,) = tmp_path.glob("*.py")
    assert [link.get_attribute("href") for link in elements(browser, ".remarks a")] == [file.as_uri()]


def test_the_table_names_each_status(browser, show):
    show(*EVERYTHING)
    assert texts(browser, ".status") == [*["failed"] * 3, "warning", "known failure", "error", "skipped", "passed"]


@pytest.mark.parametrize("width", [PHONE, 700, DESKTOP])
def test_the_page_never_scrolls_sideways(browser, show, width):
    show(*EVERYTHING, width=width)
    browser.execute_script("document.querySelectorAll('details').forEach(details => details.open = true)")
    assert (
        browser.execute_script("const root = document.documentElement; return root.scrollWidth - root.clientWidth") == 0
    )


@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_all_text_has_enough_contrast(browser, show, scheme):
    show(*EVERYTHING, scheme=scheme)
    pairs = browser.execute_script(COLORS_OF_ALL_TEXT)
    assert [pair for pair in pairs if contrast(pair) < MIN_CONTRAST] == []
    text_color, page_color = pairs[0]
    assert (luminance(page_color) < luminance(text_color)) == (scheme == "dark")


def test_untrusted_text_stays_text_and_nothing_is_loaded(browser, show):
    markup = '"><img src=missing.png>`<script>document.title = "changed"</script>`'
    diagnostic = replace(
        LOST_UPDATE,
        message=markup,
        location=replace(WRITE, function=markup, source=markup),
        actors=[markup],
        timeline=[Entry(Role.ACCESS, markup, 0)],
        difference=Difference(markup, markup, markup, (f"{markup}!",)),
        notes=[markup],
    )
    show(found(diagnostic, reproducer=[f"# {markup}"]), outcome_of("kill[a]", Result(Status.ERROR, markup, [markup])))
    assert browser.title == "Fencepost: invalid"
    assert elements(browser, "img, script, link") == []
    assert texts(browser, ".entry") == [markup]
    assert browser.get_log("browser") == []  # it would list whatever the content security policy had to block
