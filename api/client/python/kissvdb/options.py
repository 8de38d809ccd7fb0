"""The options and the session that a client passes to its calls."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field, replace

from .combiner import MAX_READS, MAX_WRITES, Combiner
from .credential import APIKey, OnRefused, User, try_current
from .errors import new_error
from .nodes import Endpoint
from .process import ForkSafe
from .request import as_text
from .tokens import grants


class Session(ForkSafe):
    """Tracks the highest offset seen, which later reads must reflect."""

    def __init__(self, offset: int = 0) -> None:
        super().__init__()
        self.offset = offset
        self.cluster = ""

    def observe(self, cluster: str, offset: int) -> None:
        """Record the offset of a response. A different cluster id resets the session."""
        with self._lock:
            if cluster and cluster != self.cluster:
                if self.cluster:
                    self.offset = 0
                self.cluster = cluster
            self.offset = max(self.offset, offset)


@dataclass(frozen=True)
class Options:
    """The options of a client's calls. See `Client.using`."""

    session: Session
    timeout: float
    api_key: APIKey = field(repr=False)
    consistency: str = "session"
    min_offset: int = 0
    page_size: int = 100
    key: str = ""
    only: Endpoint | None = None
    combine: bool = True
    drafts: bool = True
    in_transaction: bool = False
    statement_timeout: float = 0  #: the limit in seconds, or 0 for the nodes' usual limits
    on_refused: OnRefused | None = None
    kept_user: User | None = None  #: the user that `keep_user` has chosen
    # Calls share requests only if they use the same Options: `replace` creates new combiners.
    reads: Combiner = field(init=False, default_factory=lambda: Combiner(MAX_READS))
    writes: Combiner = field(init=False, default_factory=lambda: Combiner(MAX_WRITES))

    def user(self) -> User:
        """Return the user of a new call."""
        return self.kept_user or User(self.api_key, self.on_refused)

    def keep_user(self) -> Options:
        """Return the options for a sequence of calls that all act for the current user."""
        if self.kept_user or not callable(self.api_key):
            return self
        user = self.user()
        with suppress(OSError):  # The first call handles the error.
            user.credential()
        return replace(self, kept_user=user)

    def is_superseded(self) -> bool:
        """Report whether the program's token has another user or other permissions than is kept."""
        if not self.kept_user:
            return False
        fresh = try_current(self.api_key)
        return bool(fresh) and grants(fresh) != grants(self.kept_user.credential())

    def required_offset(self) -> int:
        """Return the offset that a read must reflect."""
        seen = 0 if self.consistency == "local" else self.session.offset
        return max(self.min_offset, seen)

    def refuse_key(self, what: str) -> None:
        """Raise an error if there is an idempotency key, because `what` takes several writes."""
        if self.key:
            raise new_error("invalid_argument", f"an idempotency key is for one write, not {what}")

    def for_part(self, part: int) -> Options:
        """Return the options for one request of a call that needs several.

        Part 0 uses the caller's idempotency key, and later parts derive their keys from it.
        """
        return replace(self, key=f"{as_text(self.key)}/{part}") if self.key and part else self
