package devsignin

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"math/big"

	"github.com/golang-jwt/jwt/v5"
)

const keyBits = 2048

// NewKey returns a private key in PEM format.
func NewKey() ([]byte, error) {
	private, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(private)}), nil
}

// A key signs tokens for the nodes, and seals tokens that only the provider accepts.
type key struct {
	id      string
	private *rsa.PrivateKey
	secret  []byte
}

func parseKey(text []byte) (*key, error) {
	private, err := jwt.ParseRSAPrivateKeyFromPEM(text)
	if err != nil {
		return nil, err
	}
	id, secret := sha256.Sum256(private.N.Bytes()), sha256.Sum256(private.D.Bytes())
	return &key{id: encode(id[:]), private: private, secret: secret[:]}, nil
}

// public returns the public key in the format of RFC 7517.
func (k *key) public() map[string]string {
	exponent := big.NewInt(int64(k.private.E))
	return map[string]string{
		"kty": "RSA", "use": "sig", "alg": "RS256", "kid": k.id, "n": encode(k.private.N.Bytes()), "e": encode(exponent.Bytes()),
	}
}

func (k *key) sign(claims jwt.Claims) (string, error) {
	token := jwt.NewWithClaims(jwt.SigningMethodRS256, claims)
	token.Header["kid"] = k.id
	return token.SignedString(k.private)
}

// verify reads the claims of a result of sign.
func (k *key) verify(token string, claims jwt.Claims) error {
	return parseToken(token, claims, jwt.SigningMethodRS256, &k.private.PublicKey)
}

func (k *key) seal(claims jwt.Claims) (string, error) {
	return jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString(k.secret)
}

// unseal reads the claims of a result of seal.
func (k *key) unseal(token string, claims jwt.Claims) error {
	return parseToken(token, claims, jwt.SigningMethodHS256, k.secret)
}

func parseToken(token string, claims jwt.Claims, method jwt.SigningMethod, key any) error {
	_, err := jwt.ParseWithClaims(token, claims, func(*jwt.Token) (any, error) { return key, nil },
		jwt.WithValidMethods([]string{method.Alg()}), jwt.WithExpirationRequired(), jwt.WithJSONNumber())
	return err
}

func encode(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }
