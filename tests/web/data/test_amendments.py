"""An amended payload is what a client would have sent for the amended values."""

import io
import json
import random
import uuid
from urllib.parse import parse_qsl, urlencode

import pytest
from werkzeug.datastructures import MultiDict
from werkzeug.formparser import MultiPartParser
from werkzeug.test import encode_multipart

from fencepost.web.data.amendments import Amendment

KEYS = [("7", "8"), ("ann@example.com", "anm@example.com"), ("a b/c", "a b/d"), ("evt-1", "evt-0")]
OTHERS = ["70", "7.50", "-7", "joann@example.com", "evt-12", "é", ""]


def as_form(fields):
    return "application/x-www-form-urlencoded", urlencode(fields).encode()


def as_multipart(fields):
    boundary, body = encode_multipart(MultiDict(fields), boundary="edge")
    return f"multipart/form-data; boundary={boundary}", body


def as_json(fields):
    return "application/json", json.dumps({"rows": fields}).encode()


def values_in(content_type, body):
    if "json" in content_type:
        return [value for _, value in json.loads(body)["rows"]]
    if "multipart" in content_type:
        form, _ = MultiPartParser().parse(io.BytesIO(body), b"edge", len(body))
        return form.getlist("field")
    return [value for _, value in parse_qsl(body.decode(), keep_blank_values=True)]


@pytest.mark.parametrize("encode", [as_form, as_multipart, as_json])
@pytest.mark.parametrize("seed", range(20))
def test_a_server_reads_the_amended_values(encode, seed):
    rng = random.Random(seed)
    old, new = rng.choice(KEYS)
    values = rng.choices([old, *OTHERS], k=rng.randint(1, 6))
    content_type, body = encode([("field", value) for value in values])

    replaced = Amendment(((old, new),)).of_body(content_type, body)
    assert values_in(content_type, replaced) == [new if value == old else value for value in values]
    assert values_in(content_type, Amendment(reverses_lists=True).of_body(content_type, body)) == values[::-1]


def test_an_argument_keeps_its_type_and_a_uuid_is_found_without_its_hyphens():
    old, new = uuid.UUID(int=1), uuid.UUID(int=2)
    amendment = Amendment(((str(old), str(new)), ("7", "x")))
    assert amendment.of_value({"keys": (old, old.hex, 7, True, None)}) == {"keys": (new, new.hex, 7, True, None)}


def test_a_body_of_an_unknown_format_is_not_reversed():
    assert Amendment(reverses_lists=True).of_body("application/xml", b"<a/><b>\xff</b>") == b"<a/><b>\xff</b>"
