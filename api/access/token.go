package access

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/openid"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// MinKey is the minimum length in bytes of a key that signs tokens. Anyone who has a token could find a
// shorter key by brute force.
const MinKey = 32

// Sign returns a JWT that contains claims and is signed with key, using HS256.
func Sign(key string, claims Claims) (string, error) {
	if len(key) < MinKey {
		return "", errors.New("the key is too short to sign tokens")
	}
	return jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(key))
}

// Token is a verified token. A nil *Token stands for the API key, which may do everything.
type Token struct {
	Expires time.Time
	Subject string
	Rate    Rate
	// Principal identifies the bearer. It is equal for tokens that have the same subject, read and write
	// lists, and rules. It does not depend on the SQL statements, so that a write runs only once even if it is
	// retried with a renewed token that has other statements. For a provider's token, it depends only on the issuer
	// and the subject.
	Principal []byte

	read, write []pattern
	rules       rules
	set         *Set
	statements  map[string]*Statement
	scope       *filter.Scope
	keys        []state.Span // the key ranges that the token may read
	account     accountID
	providerKey *openid.Key // the key that has signed a provider's token; nil for the cluster's own tokens
}

// FromProvider reports whether the OpenID provider has issued the token.
func (t *Token) FromProvider() bool { return t != nil && t.providerKey != nil }

// WhileValid returns a context that ends when the token expires, or when the provider withdraws its key.
func (t *Token) WhileValid() (context.Context, context.CancelFunc) {
	if t == nil || t.IsVisitor() {
		return context.Background(), func() {}
	}
	return context.WithDeadline(t.keyLifetime(), t.Expires)
}

// ValidAt reports whether the token has not expired by now, and its key is still trusted. t must be a verified token.
func (t *Token) ValidAt(now time.Time) bool {
	return now.Before(t.Expires) && t.keyLifetime().Err() == nil
}

// keyLifetime returns a context that ends when the key that has signed t is no longer trusted.
func (t *Token) keyLifetime() context.Context {
	if t.providerKey == nil {
		return context.Background()
	}
	return t.providerKey.Published
}

// MayRead reports whether the token may read r, either entirely or only the items that Scope selects.
func (t *Token) MayRead(r Resource) bool {
	if t == nil || t.readsAll(r) {
		return true
	}
	_, some := t.rules.readable(r)
	return some
}

func (t *Token) readsAll(r Resource) bool { return matchesAny(t.read, r) || matchesAny(t.write, r) }

// MayWrite reports whether the token has write access to all of r. It does not consider per-item rules.
func (t *Token) MayWrite(r Resource) bool { return t == nil || matchesAny(t.write, r) }

func newToken(claims *Claims) (_ *Token, err error) {
	t := &Token{Expires: claims.ExpiresAt.Time, Subject: claims.Subject, Rate: claims.Rate}
	bearer := []any{"token", claims.Subject}
	for _, list := range []struct {
		patterns []string
		parsed   *[]pattern
	}{{claims.Read, &t.read}, {claims.Write, &t.write}} {
		sorted := slices.Compact(slices.Sorted(slices.Values(list.patterns)))
		for _, text := range sorted {
			*list.parsed = append(*list.parsed, parsePattern(text))
		}
		bearer = append(bearer, sorted)
	}
	if t.rules, err = parseRules(claims.Rules); err != nil {
		return nil, err
	}
	if t.set, t.statements, err = claims.SQL.parse(claims.Subject); err != nil {
		return nil, errInvalid("sql: %v", err)
	}
	readable := slices.Concat(t.read, t.write)
	for _, r := range t.rules {
		bearer = append(bearer, r.String())
		if r.allow&record.Read != 0 {
			readable = append(readable, r.pattern)
		}
	}
	t.keys = keySpans(readable)
	text, _ := json.Marshal(bearer) // Encoding strings cannot fail.
	sum := sha256.Sum256(text)
	t.Principal = sum[:16]
	if len(t.rules) > 0 {
		t.scope = t.newScope()
	}
	return t, nil
}
