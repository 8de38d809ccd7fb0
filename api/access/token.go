package access

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// MinKey is the minimum length of a key that signs tokens. The bearer of a token
// could find a short one by brute force.
const MinKey = 32

// maxCached is how many parsed tokens are kept.
const maxCached = 1024

// Sign returns a token.
func Sign(key string, claims Claims) (string, error) {
	if len(key) < MinKey {
		return "", errors.New("the key is too short to sign tokens")
	}
	return jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(key))
}

// Token is a valid token. A nil Token is the API key: it may do everything.
type Token struct {
	Expires   time.Time
	Subject   string
	Rate      Rate
	Principal []byte // identifies the bearer: equal for tokens with the same subject, lists and rules

	read, write []pattern
	rules       rules
	scope       *filter.Scope
	keys        []state.Span // that may be read
	account     accountID
}

// MayRead reports whether the bearer may read a resource, or the items of it that Scope has.
func (t *Token) MayRead(r Resource) bool {
	if t == nil || t.readsAll(r) {
		return true
	}
	_, some := t.rules.readable(r)
	return some
}

func (t *Token) readsAll(r Resource) bool { return matchesAny(t.read, r) || matchesAny(t.write, r) }

// MayWrite reports whether the bearer may change a resource as a whole.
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
	readable := slices.Concat(t.read, t.write)
	for _, r := range t.rules {
		bearer = append(bearer, r.String())
		if r.allow&record.Read != 0 {
			readable = append(readable, r.pattern)
		}
	}
	t.keys = keySpans(readable)
	text, _ := json.Marshal(bearer) // strings can always be encoded
	sum := sha256.Sum256(text)
	t.Principal = sum[:16]
	if len(t.rules) > 0 {
		t.scope = t.newScope()
	}
	return t, nil
}

// Verifier checks tokens. It caches those that it has parsed. It is safe for
// concurrent use.
type Verifier struct {
	// Audience must be in the claim aud of a token that has one; empty = aud is ignored.
	// Set it before the first use.
	Audience string

	keys   jwt.VerificationKeySet
	parser *jwt.Parser

	mu     sync.RWMutex
	parsed map[string]*Token
}

// NewVerifier returns a Verifier of tokens that one of the keys has signed. Keys shorter
// than MinKey sign none.
func NewVerifier(keys ...string) *Verifier {
	parser := jwt.NewParser(jwt.WithValidMethods([]string{jwt.SigningMethodHS256.Alg()}), jwt.WithoutClaimsValidation())
	v := &Verifier{parsed: map[string]*Token{}, parser: parser}
	for _, key := range keys {
		if len(key) >= MinKey {
			v.keys.Keys = append(v.keys.Keys, []byte(key))
		}
	}
	return v
}

// IsToken reports whether a text has the form of a token.
func IsToken(text string) bool { return strings.Count(text, ".") == 2 }

// Verify returns the token in text. The error is fault.Unauthorized, and does not contain
// the text.
func (v *Verifier) Verify(text string) (*Token, error) {
	v.mu.RLock()
	t := v.parsed[text]
	v.mu.RUnlock()
	if t == nil {
		var err error
		if t, err = v.parse(text); err != nil {
			return nil, err
		}
		v.mu.Lock()
		if len(v.parsed) >= maxCached {
			clear(v.parsed)
		}
		v.parsed[text] = t
		v.mu.Unlock()
	}
	if !time.Now().Before(t.Expires) {
		return nil, errExpired
	}
	return t, nil
}

var errExpired = fault.New(fault.Unauthorized, "the token has expired")

func (v *Verifier) parse(text string) (*Token, error) {
	if len(v.keys.Keys) == 0 {
		return nil, errInvalid("this node has no key of %d bytes or more that signs tokens", MinKey)
	}
	var content payload
	parsed, err := v.parser.ParseWithClaims(text, &content, func(*jwt.Token) (any, error) { return v.keys, nil })
	switch {
	case errors.Is(err, jwt.ErrTokenMalformed):
		return nil, errInvalid("it is not a JWT")
	case err != nil:
		return nil, errInvalid("it is not signed with HS256 and a key of this cluster")
	case parsed.Header[jwt.HeaderCritical] != nil:
		return nil, errInvalid("it requires an extension (crit)")
	}
	claims, err := content.validate(v.Audience)
	if err != nil {
		return nil, err
	}
	t, err := newToken(claims)
	if err != nil {
		return nil, err
	}
	t.account = newAccountID(claims.Subject, parsed.Signature)
	return t, nil
}
