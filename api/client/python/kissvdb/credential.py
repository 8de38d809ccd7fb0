"""API keys and tokens."""

from __future__ import annotations

import inspect
import logging
import threading
from collections.abc import Callable

from .transport import Net

#: an API key, a token, or a function that returns the current token, if there is one
APIKey = str | Callable[[], str | None]
OnRefused = Callable[[str], object]  #: a function that receives a refused token

MAX_REPLACEMENTS = 2  # how often in a row a call replaces a refused token

log = logging.getLogger("kissvdb")


def current(api_key: APIKey) -> str:
    """Return the credential for the next call. It may depend on the calling thread or task."""
    credential = api_key() if callable(api_key) else api_key
    return credential or ""


def try_current(api_key: APIKey) -> str:
    """Like `current`, but return an empty string if the token function fails."""
    try:
        return current(api_key)
    except Exception:
        return ""


def check_on_refused(on_refused: object) -> None:
    """Raise TypeError unless the argument is None or a function that the client can call."""
    if on_refused is None:
        return
    if not callable(on_refused) or inspect.iscoroutinefunction(on_refused):
        raise TypeError("on_refused must be a function that takes the token, and cannot be async")


class User:
    """The user for whom one or more calls act, represented by that user's latest credential."""

    def __init__(self, api_key: APIKey, on_refused: OnRefused | None) -> None:
        self._api_key, self._on_refused = api_key, on_refused
        self._credential: str | None = None
        #: Why the token function had no first token. A later token may be another user's.
        self.failure: OSError | None = None

    def credential(self) -> str:
        """Return the credential. Only the first successful call asks the token function."""
        if self._credential is None:
            try:
                self._credential = current(self._api_key)
            except OSError as error:
                self.failure = error
                raise
        return self._credential

    def handles_refusals(self) -> bool:
        """Report whether `after_refusal` has a function of the program to call."""
        return callable(self._api_key) or self._on_refused is not None

    def adopt(self, credential: str) -> None:
        """Use another credential from now on."""
        self._credential = credential

    def after_refusal(self, refused: str, renew: bool) -> str:
        """Report a refused credential. With `renew`, return the program's current credential.

        The result is empty if there is no such credential. Errors of the program's functions are
        only logged, because they would hide an unknown outcome.
        """
        try:
            if self._on_refused:
                self._on_refused(refused)
        except Exception:
            log.exception("on_refused failed")
        try:
            return current(self._api_key) if renew else ""
        except Exception as error:
            log.warning("a refused token was not replaced: the token function failed: %r", error)
            return ""


class SharedCredential:
    """The credential with which all calls of a shared request have begun.

    A waiting caller handles its refusal, because a token may depend on the caller's thread or task.
    """

    def __init__(self, net: Net, value: str) -> None:
        self.value = value
        self._lock = threading.Lock()
        self._wanted, self._answered = net.signal(), net.signal()
        self._question = ("", False)
        self._answer = ""
        self._closed = False

    async def after_refusal(self, refused: str, renew: bool, timeout: float) -> str:
        """Let a caller in `serve` run `User.after_refusal`, and return the result."""
        self._question, self._answer = (refused, renew), ""
        self._answered.clear()
        self._wanted.set()
        await self._answered.wait(timeout)
        return self._answer

    async def serve(self, user: User) -> None:
        """Handle refusals until `close` is called."""
        while not self._closed:
            await self._wanted.wait(float("inf"))
            if not self._take_request():
                continue
            try:
                self._answer = user.after_refusal(*self._question)
            finally:
                self._answered.set()

    def close(self) -> None:
        with self._lock:
            self._closed = True
            self._wanted.set()

    def _take_request(self) -> bool:
        with self._lock:
            if self._closed or not self._wanted.is_set():
                return False
            self._wanted.clear()
            return True
