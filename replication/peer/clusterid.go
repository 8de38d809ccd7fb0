package peer

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
)

// ClusterID identifies a cluster permanently, so that two clusters never mix. The first leader generates
// the id and replicates it through the log. The zero value means that the id is not known yet.
type ClusterID [16]byte

// String returns c in hexadecimal digits.
func (c ClusterID) String() string { return hex.EncodeToString(c[:]) }

// Known reports whether c is set, that is, not zero.
func (c ClusterID) Known() bool { return c != ClusterID{} }

// ParseClusterID parses the result of String.
func ParseClusterID(s string) (ClusterID, error) {
	var c ClusterID
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(c) {
		return c, fmt.Errorf("malformed cluster id %q", s)
	}
	copy(c[:], b)
	return c, nil
}

// NewClusterID returns a random id.
func NewClusterID() ClusterID {
	var c ClusterID
	_, _ = rand.Read(c[:]) // crypto/rand never fails
	return c
}
