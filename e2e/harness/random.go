package harness

import (
	"encoding/base64"
	"math/rand/v2"
)

// RandomText returns text that cannot be compressed by more than a quarter.
func RandomText(n int) string {
	raw := make([]byte, n/4*3)
	var seed [32]byte
	_, _ = rand.NewChaCha8(seed).Read(raw) // never fails
	return base64.StdEncoding.EncodeToString(raw)
}
