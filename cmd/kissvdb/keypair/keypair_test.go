package keypair

import (
	"crypto/x509"
	"testing"
	"time"
)

func TestDescribeExpiry(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2030, 1, 31, 0, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		life, left time.Duration
		want       string
	}{
		{825 * day, 31 * day, ""},
		{825 * day, 29 * day, "ends at 2030-03-01 00:00:00"},
		// Certificates are normally renewed with a third of their lifetime left, so there is no warning
		// yet.
		{90 * day, 29 * day, ""},
		{90 * day, 20 * day, "ends at 2030-02-20 00:00:00"},
		{6 * day, 2 * day, ""},
		{6 * day, 0, "has ended at 2030-01-31 00:00:00"},
		{6 * day, -day, "has ended at 2030-01-30 00:00:00"},
	} {
		end := now.Add(test.left)
		if got := describeExpiry(&x509.Certificate{NotBefore: end.Add(-test.life), NotAfter: end}, now); got != test.want {
			t.Errorf("%v left of %v: %q, want %q", test.left, test.life, got, test.want)
		}
	}
}
