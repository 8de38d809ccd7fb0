"""The meaning of pragmas. See api/client/testdata/pragmas.json for examples."""

import re

_MAINTENANCE = {"INCREMENTAL_VACUUM", "OPTIMIZE", "SHRINK_MEMORY", "WAL_CHECKPOINT"}

_TUNING = """ANALYSIS_LIMIT AUTO_VACUUM CACHE_SIZE CACHE_SPILL CHECKPOINT_FULLFSYNC FULLFSYNC
    JOURNAL_SIZE_LIMIT LOCKING_MODE MMAP_SIZE PAGE_SIZE READ_UNCOMMITTED SYNCHRONOUS TEMP_STORE
    THREADS WAL_AUTOCHECKPOINT""".split()

_ALWAYS_OFF = """CASE_SENSITIVE_LIKE IGNORE_CHECK_CONSTRAINTS LEGACY_ALTER_TABLE QUERY_ONLY
    RECURSIVE_TRIGGERS""".split()


def is_on(value: str) -> bool:
    """Report whether a value turns a pragma on. SQLite takes a number beyond 32 bits for zero."""
    match = re.match("0X([0-9A-F]+)|[0-9]+", value)
    if not match:
        return value in ("ON", "YES", "TRUE")
    number = int(match[0], 16 if match[1] else 10)
    return 0 < number < 2**31


def is_ignored(name: str, value: str) -> bool:
    """Report whether a pragma only tunes or maintains the file, or sets a value already fixed."""
    if name in _TUNING:
        return bool(value)
    if name in _ALWAYS_OFF:
        return value in ("0", "OFF", "NO", "FALSE")
    if name == "ENCODING":
        return value in ("UTF-8", "UTF8")
    return name in _MAINTENANCE
