package record

import (
	"crypto/rand"
	"crypto/sha256"
)

// Secret is the unpredictable input from which SQL derives its random numbers; see FormatSecrets. The zero Secret
// stands for none.
type Secret [16]byte

// NewSecret returns a Secret from the operating system. Apply must not call it.
func NewSecret() (s Secret) {
	rand.Read(s[:])
	return s
}

// IsZero reports whether s stands for no secret.
func (s Secret) IsZero() bool { return s == Secret{} }

// Derive returns a Secret that depends on s and label, and that reveals neither s nor the results for other labels.
// It returns the zero Secret if s is zero. Its results must not change.
func (s Secret) Derive(label []byte) Secret {
	if s.IsZero() {
		return s
	}
	var buffer [64]byte
	sum := sha256.Sum256(AppendBytes(append(buffer[:0], s[:]...), label))
	return Secret(sum[:])
}

// Append appends the 16 bytes of s to dst.
func (s Secret) Append(dst []byte) []byte { return append(dst, s[:]...) }

// Secret reads an encoded Secret, which may be zero.
func (r *Reader) Secret(what string) (s Secret) {
	if len(r.b) < len(s) {
		r.fail(what)
		return s
	}
	r.b = r.b[copy(s[:], r.b):]
	return s
}
