"""The shift between two time zones, as an SQL expression that holds for all years."""

from datetime import datetime, timedelta
from functools import cache
from itertools import groupby
from zoneinfo import ZoneInfo

from django.db.backends.sqlite3._functions import _sqlite_datetime_parse
from django.db.backends.utils import split_tzname_delta

# No zone changes before these years. Their last 28 have all 14 calendars, and only yearly rules.
_YEARS = range(1800, 2129)
_DAY = 86400  # No zone changes twice within a day.
_EPOCH = datetime(1970, 1, 1)


@cache
def shift(time: str, zone: str, stored: str) -> str:
    """Return the seconds to add to `time`, an expression in the zone `stored`, to get `zone`."""
    steps = []  # the times from which a number of seconds applies, in order
    for at in sorted({*_candidates(zone, stored), *(datetime(year, 1, 1) for year in _YEARS)}):
        local = _sqlite_datetime_parse(str(at), zone, stored).replace(tzinfo=None)
        steps.append((str(at), int((local - at).total_seconds())))
    rules: dict[str, str] = {}  # by calendar, which is the weekday and the number of the last day
    end = ""  # the first year from which all years follow the rules
    for year, group in groupby(reversed(steps), lambda step: int(step[0][:4])):
        rule = _search(f"substr({time},6)", sorted((at[5:], seconds) for at, seconds in group))
        if rules.setdefault(f"{datetime(year, 12, 31):%w%j}", rule) != rule:
            end = end or f"{year + 1}-"
    if len(set(rules.values())) == 1:
        return _search(time, steps)
    history = _search(time, [step for step in steps if step[0] < end])
    calendar = f"strftime('%w%j',substr({time},1,4)||'-12-31')"
    cases = " ".join(f"WHEN '{key}' THEN {rule}" for key, rule in rules.items())
    return f"iif({time}<'{end}',{history},CASE {calendar} {cases} END)"


def _candidates(zone: str, stored: str) -> list[datetime]:
    """Return times in the zone `stored`, which include all those at which the shift changes."""
    name, sign, offset = split_tzname_delta(zone)
    hours, minutes = (int(f"{sign or ''}{part}") for part in (offset or "0:0").split(":"))
    start = _EPOCH - timedelta(hours=hours, minutes=minutes)
    offsets = {_offset(stored, at + step) for at in [0, *_transitions(stored)] for step in (-1, 0)}
    instants = _transitions(stored) + _transitions(name or stored)
    return [start + timedelta(seconds=at) + offset for at in instants for offset in offsets]


@cache
def _transitions(zone: str) -> list[int]:
    """Return the Unix times at which a zone changes. The module zoneinfo does not list them."""
    first, last = ((datetime(y, 1, 1) - _EPOCH).days * _DAY for y in (_YEARS[0], _YEARS[-1] + 1))
    starts, span = [first], last - first
    for step in _DAY, 3600, 600, 60, 10, 1:  # Each round narrows the spans that have a change.
        times = [at for start in starts for at in range(start, start + span, step)]
        starts, span = [at for at in times if _offset(zone, at) != _offset(zone, at + step)], step
    return [at + 1 for at in starts]


def _offset(zone: str, at: int) -> timedelta:
    return datetime.fromtimestamp(at, ZoneInfo(zone)).utcoffset() or timedelta()


def _search(time: str, steps: list[tuple[str, int]]) -> str:
    """Return a binary search for the step that applies at `time`."""
    steps = [next(group) for _, group in groupby(steps, lambda step: step[1])]
    if len(steps) == 1:
        return str(steps[0][1])
    half = len(steps) // 2
    limit = steps[half][0].removesuffix(":00").removesuffix(":00")
    return f"iif({time}<'{limit}',{_search(time, steps[:half])},{_search(time, steps[half:])})"
