package access

import (
	"errors"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"
)

// Verifier verifies tokens and caches the parsed results. It is safe for concurrent use. Set its fields before the
// first call to Verify.
type Verifier struct {
	// Audience must appear in the aud claim of each of the cluster's own tokens that has this claim. If Audience is
	// empty, the claim is ignored.
	Audience string
	// Provider, if not nil, is an OpenID provider whose tokens are accepted too.
	Provider *Provider
	// Visitors, if not nil, have a set whose public queries the bearers of other sets may call too.
	Visitors *Visitors

	keys   []jwt.VerificationKey
	parser *jwt.Parser
	cache  *tokenCache
	texts  textCache
}

// NewVerifier returns a Verifier that accepts tokens signed with any of the keys. It ignores keys that are
// shorter than MinKey.
func NewVerifier(keys ...string) *Verifier {
	v := &Verifier{parser: jwt.NewParser(jwt.WithoutClaimsValidation()), cache: newTokenCache()}
	for _, key := range keys {
		if len(key) >= MinKey {
			v.keys = append(v.keys, []byte(key))
		}
	}
	return v
}

// SetCacheLimit sets the memory that is available for cached tokens, and evicts those that do not fit.
func (v *Verifier) SetCacheLimit(bytes int64) { v.cache.setLimit(bytes) }

// CacheBytes estimates the memory of the cached tokens.
func (v *Verifier) CacheBytes() int64 { return v.cache.size() }

// IsToken reports whether text has the form of a JWT: three parts separated by dots.
func IsToken(text string) bool { return strings.Count(text, ".") == 2 }

// Verify checks the token in text and returns it parsed. An error has the code fault.Unauthorized and never
// quotes text. Verify does not wait for the provider: after ErrUnknownKey, the caller should wait for its keys and
// try again.
func (v *Verifier) Verify(text string) (*Token, error) {
	if t := v.cache.get(text); t != nil {
		return t, nil
	}
	t, err := v.parse(text)
	if err != nil {
		return nil, err
	}
	if t.set != nil {
		t.set.texts = &v.texts
		if v.Visitors != nil && v.Visitors.set.Name != t.set.Name {
			t.set.fallback = v.Visitors.set
		}
	}
	v.cache.add(text, t)
	return t, nil
}

// unverified is a decoded token whose signature has not been checked.
type unverified struct {
	*jwt.Token
	content payload
}

// signedWith reports whether key has signed the token with the algorithm that its header names.
func (u *unverified) signedWith(key jwt.VerificationKey) bool {
	signed := u.Raw[:strings.LastIndexByte(u.Raw, '.')]
	return u.Method.Verify(signed, u.Signature, key) == nil
}

// parse lets the algorithm decide who must have signed the token, so that no key is used with another algorithm
// than its own.
func (v *Verifier) parse(text string) (*Token, error) {
	var u unverified
	var err error
	u.Token, _, err = v.parser.ParseUnverified(text, &u.content)
	switch {
	case errors.Is(err, jwt.ErrTokenMalformed):
		return nil, errInvalid("it is not a JWT")
	case err != nil:
		return nil, v.errSigner()
	case u.Header[jwt.HeaderCritical] != nil:
		return nil, errInvalid("it requires an extension (crit)")
	}
	switch u.Method {
	case jwt.SigningMethodHS256:
		return v.verifyOwn(&u)
	case jwt.SigningMethodRS256, jwt.SigningMethodES256, jwt.SigningMethodEdDSA:
		if v.Provider != nil {
			return v.Provider.verify(&u)
		}
		return nil, errInvalid(notOwn + ", and this node accepts no provider's tokens, because OIDC_SQL_SET is not set")
	}
	return nil, v.errSigner()
}

const notOwn = "it is not signed with HS256 and a key of this cluster"

func (v *Verifier) errSigner() error {
	if v.Provider != nil {
		return errInvalid(notOwn + ", and the algorithm of a provider's token must be RS256, ES256 or EdDSA")
	}
	return errInvalid(notOwn)
}

// verifyOwn verifies a token that is signed with a key of the cluster.
func (v *Verifier) verifyOwn(u *unverified) (*Token, error) {
	if len(v.keys) == 0 {
		return nil, errInvalid("this node has no signing key of at least %d bytes", MinKey)
	}
	if !slices.ContainsFunc(v.keys, u.signedWith) {
		return nil, v.errSigner()
	}
	claims, err := u.content.validate(v.Audience)
	if err != nil {
		return nil, err
	}
	t, err := newToken(claims)
	if err != nil {
		return nil, err
	}
	t.account = newAccountID(claims.Subject, u.Signature)
	return t, nil
}
