import pytest

from fencepost.reproducer.lines import printing_result, split_comment


@pytest.mark.parametrize(
    ("line", "parts"),
    [
        ("q.get()", ("q.get()", "")),
        ("    q.get()  # 'it's'", ("    q.get()", "'it's'")),
        ("q.put('a  # b')  # True  # really", ("q.put('a  # b')", "True  # really")),
        ("q.put('a',", ("q.put('a',", "")),
    ],
)
def test_a_line_is_split_at_its_comment(line, parts):
    assert split_comment(line) == parts


def test_a_result_is_printed_even_if_an_argument_looks_like_a_comment():
    assert printing_result(["q.put('a  # b')  # True"]) == ["print(q.put('a  # b'))  # True"]
