"""API keys and tokens."""

from __future__ import annotations

import json
import threading
from base64 import urlsafe_b64decode
from typing import Callable, Union

from .transport import Net

APIKey = Union[str, Callable[[], str]]  #: an API key, a token, or a function that returns a token


def current(api_key: APIKey) -> str:
    """Return the credential for the next request. It may depend on the calling thread or task."""
    return api_key() if callable(api_key) else api_key


def try_current(api_key: APIKey) -> str:
    """Like `current`, but return an empty string if the token function fails."""
    try:
        return current(api_key)
    except Exception:
        return ""


def is_token(text: str) -> bool:
    """Report whether a string has the form of a JSON Web Token."""
    try:
        header, _, _ = text.split(".")
        return "alg" in json.loads(urlsafe_b64decode(header + "=="))
    except (ValueError, TypeError):
        return False


def bearer(credential: str) -> object:
    """Return a value that is equal for credentials with the same subject and permissions."""
    try:
        claims = json.loads(urlsafe_b64decode(credential.split(".")[1] + "=="))
        return [claims.get(name) for name in ("sub", "read", "write", "rules")]
    except (IndexError, ValueError, AttributeError):
        return None  # All API keys count as the same identity.


class SharedCredential:
    """The credential of a shared request.

    The waiting callers renew it, because a token may depend on the caller's thread or task. A new
    token must have the same subject and permissions. Any other token has a different namespace of
    idempotency keys, so a write retried with it could take effect twice.
    """

    def __init__(self, net: Net, value: str) -> None:
        self.value = value
        self._lock = threading.Lock()
        self._wanted, self._renewed = net.signal(), net.signal()
        self._closed = False

    async def renew(self, timeout: float) -> None:
        """Wait until a caller in `serve` has called its token function."""
        self._renewed.clear()
        self._wanted.set()
        await self._renewed.wait(timeout)

    async def serve(self, token: Callable[[], str]) -> None:
        """Answer requests for a renewal until `close` is called."""
        while not self._closed:
            await self._wanted.wait(float("inf"))
            if not self._take_request():
                continue
            try:
                fresh = token()
                if bearer(fresh) == bearer(self.value):
                    self.value = fresh
            finally:
                self._renewed.set()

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
