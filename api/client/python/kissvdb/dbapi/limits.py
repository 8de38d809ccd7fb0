"""The nodes' limits, which sqlite3 numbers with its constants SQLITE_LIMIT_*."""

MAX_VALUE_BYTES = 8 << 20  # the limit on a text or blob

LIMITS = {
    0: MAX_VALUE_BYTES,  # LENGTH
    1: 2 << 20,  # SQL_LENGTH
    2: 2000,  # COLUMN
    3: 1000,  # EXPR_DEPTH
    4: 500,  # COMPOUND_SELECT
    5: 250_000_000,  # VDBE_OP
    6: 1000,  # FUNCTION_ARG
    7: 0,  # ATTACHED
    8: 1000,  # LIKE_PATTERN_LENGTH
    9: 32766,  # VARIABLE_NUMBER
    10: 1000,  # TRIGGER_DEPTH
    11: 0,  # WORKER_THREADS
}
