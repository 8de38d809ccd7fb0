"""Pragmas that cannot change a result. See api/client/testdata/pragmas.json for examples."""

_MAINTENANCE = {"INCREMENTAL_VACUUM", "OPTIMIZE", "SHRINK_MEMORY", "WAL_CHECKPOINT"}

_TUNING = """ANALYSIS_LIMIT AUTO_VACUUM CACHE_SIZE CACHE_SPILL CHECKPOINT_FULLFSYNC FULLFSYNC
    JOURNAL_SIZE_LIMIT LOCKING_MODE MMAP_SIZE PAGE_SIZE READ_UNCOMMITTED SYNCHRONOUS TEMP_STORE
    THREADS WAL_AUTOCHECKPOINT""".split()

_ALWAYS_OFF = """CASE_SENSITIVE_LIKE IGNORE_CHECK_CONSTRAINTS LEGACY_ALTER_TABLE QUERY_ONLY
    RECURSIVE_TRIGGERS""".split()


def is_ignored(name: str, value: str) -> bool:
    """Report whether a pragma only tunes or maintains the file, or sets a value already fixed."""
    if name in _TUNING:
        return bool(value)
    if name in _ALWAYS_OFF:
        return value in ("0", "OFF", "NO", "FALSE")
    if name == "ENCODING":
        return value in ("UTF-8", "UTF8")
    return name in _MAINTENANCE
