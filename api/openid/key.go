package openid

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json/v2"
	"math/big"
	"slices"
	"strings"
)

// These are the accepted signature algorithms, named as in a token's header.
const (
	RS256 = "RS256"
	ES256 = "ES256"
	EdDSA = "EdDSA"
)

// RFC 7518 forbids shorter RSA keys, and longer ones would make a forged token expensive to refuse.
const minRSABits, maxRSABits = 2048, 8192

// PublicKey is an *rsa.PublicKey, an *ecdsa.PublicKey or an ed25519.PublicKey.
type PublicKey interface{ Equal(crypto.PublicKey) bool }

// Key is a key with which the provider signs tokens.
type Key struct {
	ID        string // may be empty
	Algorithm string
	Public    PublicKey
	// Published ends when a fetch shows that the provider has withdrawn the key.
	Published context.Context

	withdraw context.CancelFunc
}

func (k *Key) equal(other *Key) bool { return k.ID == other.ID && k.Public.Equal(other.Public) }

// webKey is a JSON Web Key.
type webKey struct {
	ID         string   `json:"kid"`
	Type       string   `json:"kty"`
	Use        string   `json:"use"`
	Operations []string `json:"key_ops"`
	Algorithm  string   `json:"alg"`
	Curve      string   `json:"crv"`
	Modulus    octets   `json:"n"`
	Exponent   octets   `json:"e"`
	X          octets   `json:"x"`
	Y          octets   `json:"y"`
}

// octets are bytes that are written in base64url.
type octets []byte

// UnmarshalText implements encoding.TextUnmarshaler. It tolerates padding.
func (o *octets) UnmarshalText(text []byte) (err error) {
	*o, err = base64.RawURLEncoding.DecodeString(strings.TrimRight(string(text), "="))
	return err
}

// parseKey returns nil if the JSON Web Key in text is malformed, or is not meant for an accepted algorithm.
func parseKey(text []byte) *Key {
	var w webKey
	if json.Unmarshal(text, &w) != nil || !w.verifies() {
		return nil
	}
	key := &Key{ID: w.ID}
	switch {
	case w.Type == "RSA":
		key.Algorithm, key.Public = RS256, w.rsa()
	case w.Type == "EC" && w.Curve == "P-256":
		key.Algorithm, key.Public = ES256, w.p256()
	case w.Type == "OKP" && w.Curve == "Ed25519" && len(w.X) == ed25519.PublicKeySize:
		key.Algorithm, key.Public = EdDSA, ed25519.PublicKey(w.X)
	}
	if key.Public == nil || w.Algorithm != "" && w.Algorithm != key.Algorithm {
		return nil
	}
	key.Published, key.withdraw = context.WithCancel(context.Background())
	return key
}

// verifies reports whether the provider allows the key to verify signatures.
func (w *webKey) verifies() bool {
	return (w.Use == "" || w.Use == "sig") && (len(w.Operations) == 0 || slices.Contains(w.Operations, "verify"))
}

func (w *webKey) rsa() PublicKey {
	n, e := new(big.Int).SetBytes(w.Modulus), new(big.Int).SetBytes(w.Exponent)
	if n.BitLen() < minRSABits || n.BitLen() > maxRSABits || e.BitLen() < 2 || e.BitLen() > 31 {
		return nil
	}
	return &rsa.PublicKey{N: n, E: int(e.Int64())}
}

// p256 tolerates coordinates whose leading zeros are omitted.
func (w *webKey) p256() PublicKey {
	const uncompressed, size = 4, 32
	if len(w.X) > size || len(w.Y) > size {
		return nil
	}
	point := slices.Concat(octets{uncompressed}, make(octets, size-len(w.X)), w.X, make(octets, size-len(w.Y)), w.Y)
	key, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), point)
	if err != nil {
		return nil
	}
	return key
}
