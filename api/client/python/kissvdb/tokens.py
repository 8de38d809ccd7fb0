"""Comparisons of tokens. The client reads their claims without verifying them."""

from __future__ import annotations

import json
from base64 import urlsafe_b64decode
from typing import Any, NamedTuple

Claims = dict[str, Any]

# The claims that only date or identify a token.
_RENEWED = {
    *("exp", "iat", "nbf", "jti"),
    *("auth_time", "nonce", "at_hash", "c_hash", "s_hash", "rt_hash"),  # OpenID Connect
    *("uti", "aio", "rh"),  # Microsoft Entra
    *("origin_jti", "event_id"),  # Amazon Cognito
}


class _Number(NamedTuple):
    """A number that is compared by its text, because Python finds 1, 1.0 and True equal."""

    text: str


def is_token(text: str) -> bool:
    """Report whether a string has the form of a JSON Web Token."""
    return "alg" in (_decode(text, 0) or {})


def grants(credential: str) -> object:
    """Return a value that is equal for credentials that grant the same access."""
    claims = _claims(credential)
    if claims is None:
        return credential
    return {name: claims[name] for name in claims.keys() - _RENEWED}


def lacks_statements(credential: str) -> bool:
    """Report whether a credential is a token that does not list SQL statements."""
    claims = _claims(credential)
    return claims is not None and (_sql(claims) or {}).get("statements") is None


def user_key(credential: str) -> str:
    """Return a string that differs for the credentials of different users."""
    return repr(_user(_claims(credential)))


def may_replace(refused: str, fresh: str, *, writing_call: bool, unknown: bool) -> bool:
    """Report whether a call whose credential was refused may continue with a fresh credential.

    `writing_call` says whether the call is a write that contains an SQL CALL, and `unknown` whether
    an attempt may have taken effect.
    """
    if not refused or not fresh or fresh == refused:
        return False
    before, after = _claims(refused), _claims(fresh)
    if _user(before) != _user(after):
        return False
    # The cluster keeps idempotency keys separately for each set of permissions, so the write could
    # take effect twice.
    if unknown and _permissions(before) != _permissions(after):
        return False
    # Unless the claim "sql" lists the values that the statement takes from the token, any claim may
    # be such a value.
    if writing_call and (_sql(before) is None or _sql(after) is None):
        return grants(refused) == grants(fresh)
    return True


def _user(claims: Claims | None) -> object:
    """Return a value that is equal for the credentials of one user."""
    if claims is None:
        return None  # All API keys count as one user.
    sql = _sql(claims) or {}
    # Without a subject, the rules say whose items a request changes.
    rules = claims.get("rules") if claims.get("sub") is None else None
    return claims.get("iss"), claims.get("sub"), sql.get("set"), sql.get("params"), rules


def _permissions(claims: Claims | None) -> object:
    return [(claims or {}).get(name) for name in ("read", "write", "rules")]


def _sql(claims: Claims | None) -> Claims | None:
    sql = (claims or {}).get("sql")
    return sql if isinstance(sql, dict) else None


def _claims(credential: str) -> Claims | None:
    return _decode(credential, 1)


def _decode(credential: str, index: int) -> Claims | None:
    """Return the object in a part of a token, or None for an API key."""
    parts = credential.split(".")
    if len(parts) != 3:
        return None
    try:
        text = urlsafe_b64decode(parts[index] + "==")
        decoded = json.loads(text, parse_int=_Number, parse_float=_Number)
    except ValueError:
        return None
    return decoded if isinstance(decoded, dict) else None
