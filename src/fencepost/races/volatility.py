"""Learns which values differ between two executions of the same schedule, and hides as little of them as it can.

Whatever is hidden is not compared, so it can hide a race. Nothing is hidden for its form or for the name of its column:
a lost update of ``expires_at`` is a race like any other.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable
from datetime import UTC, datetime
from enum import Enum, IntEnum, auto
from functools import partial
from typing import NamedTuple

from fencepost.base.text import counted
from fencepost.base.values import TIMESTAMP, UUID

MIN_TOKEN_LENGTH = 6
"""Two shorter random values are too often equal by chance."""
SECONDS_PER_HOUR = 3600
HOURS_PER_DAY = 24
ROUNDING_BIAS = 1 / 8
"""Moves the point at which a duration is rounded up from 30 minutes, which is a common duration, to 37.5."""

ROWID_MARK = "\0"
"""Encloses an id that is not recognized by its value."""

# These two run over every value. Each alternative begins with a single character, which makes a search much faster.
_ID = re.compile(rf"7(?<![0-9a-f.]7)\d{{8}}(?![0-9a-f])|{ROWID_MARK}\d+/-?\d+{ROWID_MARK}")
_DIGITS = re.compile(r"\d\d{8,}")
_DIGITS_OF_ID = 9
_UUID = re.compile(UUID)
_TIMESTAMP = re.compile(TIMESTAMP)
_UNIX_TIME = re.compile(r"(?<![\w.-])[12]\d{9}(?:\d{3}|\d{6}|\d{9})?(?:\.\d+)?(?![\w-])")
_DIGITS_OF_SECONDS = 10
_LONG_WORD = re.compile(rf"""(?<![^\s"'>,;()])[^\s"'<>,;()]{{{MIN_TOKEN_LENGTH},}}""")  # but not <now+30d>
_SEPARATOR = re.compile(r"[^\w+/=.-]")  # the others occur at random in Base64 and in numbers
_CONSTANTS = frozenset({"", "NULL", "None", "True", "False"})

Namer = Callable[[str], str]
"""Returns the text that stands for an identifier: one word in angle brackets."""


class Place(NamedTuple):
    """A column, the result of an actor, or a part of either."""

    owner: str | int
    """The name of a table, or the number of an actor."""
    path: str


class Mask(IntEnum):
    """How the volatile values in a place are compared, from the narrowest way to the widest."""

    NONE = auto()
    PARTS = auto()
    """A time counts by its distance from the clock, and a UUID is an identifier. The text around them is compared."""
    TOKENS = auto()
    """Any long word that is not constant is an identifier, too. What counts is where else an identifier occurs."""
    WHOLE = auto()
    """The value is not compared."""


class Measure(Enum):
    """What may be steady about a text whose content is random. It changes if an entry of a list in it is lost."""

    LENGTH = "character"
    SEPARATORS = "separator"

    def of(self, text: str) -> int:
        return len(text) if self is Measure.LENGTH else len(_SEPARATOR.findall(text))


class Sample(NamedTuple):
    """A value, with the time of the execution that produced it, and the ids that sequences generated in that."""

    place: Place
    text: str
    time: float
    drawn_ids: Collection[int] = ()


class Volatility:
    """What is known to be volatile. Even in a volatile place, a value that has always been repeated is compared."""

    def __init__(self, generated_ids: range) -> None:
        self._generated_ids = generated_ids
        self.masks: dict[Place, Mask] = {}
        self.are_tokens_unique = True
        """False if two tokens can be equal by chance, as those made from a clock can. They then identify nothing."""
        self._repeated: defaultdict[Place, set[str]] = defaultdict(set)
        self._varying: defaultdict[Place, set[str]] = defaultdict(set)
        self._unsteady: set[tuple[Place, Measure]] = set()

    def learn(self, one: Iterable[Sample], other: Iterable[Sample]) -> None:
        """Widen the masks until the samples of two executions of one schedule agree, as far as masks can do that."""
        first = _by_place(one)
        second = _by_place(other)
        for place in first.keys() & second.keys():
            texts = self._pieces(first[place])
            other_texts = self._pieces(second[place])
            self._repeated[place].update(texts & other_texts)
            if len(first[place]) == len(second[place]):
                # Count them: if a clock ticks in the middle of one execution, both have the earlier time.
                self._varying[place].update((texts - other_texts) + (other_texts - texts))
                self._widen(place, first[place], second[place])
                self._compare_measures(place, first[place], second[place])

    def learn_measures(self, one: Iterable[Sample], other: Iterable[Sample]) -> None:
        """Like ``learn``, but only to find out which measures are not steady."""
        first = _by_place(one)
        second = _by_place(other)
        for place in first.keys() & second.keys():
            self._compare_measures(place, first[place], second[place])

    def hides_words(self, place: Place) -> bool:
        """Return whether the mask of a place hides more than times and UUIDs."""
        return self.masks.get(place, Mask.NONE) >= Mask.TOKENS

    def rounds_times(self, sample: Sample) -> bool:
        """Return whether the masked text has a distance from the clock in place of a time."""
        return sample.place in self.masks and "<now" in self.masked(sample, anonymous)

    def measures(self, sample: Sample) -> str:
        """Describe what is steady about a text, to go after its masked form."""
        steady = [measure for measure in Measure if (sample.place, measure) not in self._unsteady]
        if not steady or self._is_constant(sample.place, sample.text):
            return ""
        return f" ({', '.join(counted(_measured(sample, measure), measure.value) for measure in steady)})"

    def masked(self, sample: Sample, name: Namer) -> str:
        """Return the text of a sample without what is volatile. Generated ids are identifiers in any place."""
        place = sample.place
        mask = self.masks.get(place, Mask.NONE)
        if mask is Mask.NONE or self._is_constant(place, self._name_ids(sample.text, sample.drawn_ids, anonymous)):
            return self._name_ids(sample.text, sample.drawn_ids, name)
        if mask is Mask.WHOLE:
            return "<volatile>"

        def replace(match: re.Match[str], namer: Namer) -> str:
            if self._is_constant(place, match[0]):
                return match[0]
            return namer(match[0].replace("-", ""))  # a UUID may be stored with hyphens, and returned without them

        text = _UUID.sub(partial(replace, namer=name), sample.text)
        text = self._name_ids(_relative_times(text, sample.time), sample.drawn_ids, name)
        if mask is Mask.TOKENS:
            text = _LONG_WORD.sub(partial(replace, namer=name if self.are_tokens_unique else anonymous), text)
        return text

    def _name_ids(self, text: str, drawn: Collection[int], name: Namer) -> str:
        """Any number in the range is an id if it stands apart. Within a word or a number, it must have been drawn."""

        def replace(match: re.Match[str]) -> str:
            is_id = match[0].startswith(ROWID_MARK) or int(match[0]) in self._generated_ids
            return name(match[0]) if is_id else match[0]

        text = _ID.sub(replace, text)
        return _DIGITS.sub(lambda match: _name_drawn_ids(match[0], drawn, name), text) if drawn else text

    def _pieces(self, samples: Iterable[Sample]) -> Counter[str]:
        """Count the samples that have each piece that a mask may hide: the whole text, a UUID, or a long word."""
        pieces: Counter[str] = Counter()
        for sample in samples:
            text = self._name_ids(sample.text, sample.drawn_ids, anonymous)
            pieces.update({text, *_UUID.findall(text), *_LONG_WORD.findall(_relative_times(text, sample.time))})
        return pieces

    def _is_constant(self, place: Place, text: str) -> bool:
        is_repeated = text in self._repeated[place] or text in _CONSTANTS
        return is_repeated and text not in self._varying[place]

    def _widen(self, place: Place, one: list[Sample], other: list[Sample]) -> None:
        while self._anonymous(one) != self._anonymous(other) and self.masks.get(place) is not Mask.WHOLE:
            self.masks[place] = Mask(self.masks.get(place, Mask.NONE) + 1)

    def _compare_measures(self, place: Place, one: list[Sample], other: list[Sample]) -> None:
        for measure in Measure if self.hides_words(place) else ():
            if sorted(_measured(each, measure) for each in one) != sorted(_measured(each, measure) for each in other):
                self._unsteady.add((place, measure))

    def _anonymous(self, samples: Iterable[Sample]) -> Counter[str]:
        return Counter(self.masked(sample, anonymous) for sample in samples)


def anonymous(_identifier: str) -> str:
    """The ``Namer`` that makes all identifiers equal."""
    return "<new>"


def times_in(text: str) -> list[float]:
    """Return the times that a mask recognizes in a text, in seconds since the epoch."""
    found = []

    def collect(seconds: float) -> str:
        found.append(seconds)
        return _distance(0)

    _replace_times(text, collect)
    return found


def _measured(sample: Sample, measure: Measure) -> int:
    return measure.of(_relative_times(sample.text, sample.time))  # a time may lack its trailing zeros


def _name_drawn_ids(digits: str, drawn: Collection[int], name: Namer) -> str:
    if digits.startswith("17") and _UNIX_TIME.fullmatch(digits):  # tests often begin at 1700000000
        return digits
    for start in range(len(digits) - _DIGITS_OF_ID + 1):
        end = start + _DIGITS_OF_ID
        if int(digits[start:end]) in drawn:
            return digits[:start] + name(digits[start:end]) + _name_drawn_ids(digits[end:], drawn, name)
    return digits


def _by_place(samples: Iterable[Sample]) -> dict[Place, list[Sample]]:
    grouped = defaultdict(list)
    for sample in samples:
        grouped[sample.place].append(sample)
    return grouped


def _relative_times(text: str, now: float) -> str:
    return _replace_times(text, lambda seconds: _distance(seconds - now))


def _replace_times(text: str, replacement: Callable[[float], str]) -> str:
    def replace_timestamp(match: re.Match[str]) -> str:
        try:
            moment = datetime.fromisoformat(match[0])
        except ValueError:
            return match[0]
        return replacement(moment.replace(tzinfo=moment.tzinfo or UTC).timestamp())

    def replace_unix_time(match: re.Match[str]) -> str:
        digits = match[0].replace(".", "")  # whatever the unit is, the seconds come first
        return replacement(float(f"{digits[:_DIGITS_OF_SECONDS]}.{digits[_DIGITS_OF_SECONDS:]}"))

    text = _TIMESTAMP.sub(replace_timestamp, text)
    return _UNIX_TIME.sub(replace_unix_time, text)


def _distance(seconds: float) -> str:
    hours = round(seconds / SECONDS_PER_HOUR - ROUNDING_BIAS)
    if hours == 0:
        return "<now>"
    if hours % HOURS_PER_DAY == 0:
        return f"<now{hours // HOURS_PER_DAY:+}d>"
    return f"<now{hours:+}h>"
