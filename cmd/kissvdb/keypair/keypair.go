// Package keypair holds the TLS certificate of a running node, and reloads it when its files change.
package keypair

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/authority"
	"github.com/kissvdb/kissvdb/node"
)

const (
	reloadInterval = time.Second // how often the files are checked
	// expiryWarning is how long before a certificate expires the health check starts to warn.
	expiryWarning = 30 * 24 * time.Hour
	// expiryShare shortens the warning period for a short-lived certificate: the health check warns for at
	// most the last 1/expiryShare of the certificate's lifetime.
	expiryShare = 4
)

// A Pair is a certificate with its key and trusted authorities, read from files. It
// checks the files when it is used, so that a certificate can be renewed by replacing
// them. If the new files are invalid, the old pair remains in use. It is safe for
// concurrent use.
type Pair struct {
	// files holds the paths of the certificate, the key and, for the peer port, the CA certificates.
	files []string
	// usable, if not nil, validates newly read credentials before they are used.
	usable func(node.Credentials) error
	log    *slog.Logger

	mu        sync.Mutex // guards the fields below
	pair      node.Credentials
	contents  [][]byte  // the file contents from which pair was parsed
	reloadErr string    // the error of the last reload, or empty if it succeeded
	checked   time.Time // when the files were last checked
}

// Open loads a Pair from the given files: the certificate, the key and optionally the CA certificates. The
// callback, if not nil, is called to validate the credentials now and whenever the files change.
func Open(log *slog.Logger, usable func(node.Credentials) error, files ...string) (*Pair, error) {
	k := &Pair{files: files, usable: usable, log: log, checked: time.Now()}
	if _, err := k.read(); err != nil {
		return nil, err
	}
	return k, nil
}

// Current returns the newest valid pair.
func (k *Pair) Current() node.Credentials {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now()
	if now.Sub(k.checked) < reloadInterval {
		return k.pair
	}
	k.checked = now
	errText := ""
	renewed, err := k.read()
	if err != nil {
		errText = err.Error()
	}
	if errText != "" && errText != k.reloadErr {
		k.log.Warn("cannot use the new certificate, keeping the old one", "file", k.files[0], "error", err)
	}
	k.reloadErr = errText
	if renewed {
		k.log.Info("certificate renewed", "file", k.files[0], "valid_until", k.pair.Certificate.Leaf.NotAfter)
	}
	return k.pair
}

// Reload rereads the certificate files at once, without waiting for reloadInterval to pass.
func (k *Pair) Reload() {
	k.mu.Lock()
	k.checked = time.Time{}
	k.mu.Unlock()
	k.Current()
}

// Check returns a health check that warns if the certificate has expired or soon will, or if its
// replacement cannot be used. Health checks are public, so the warning names the setting rather than the
// file path.
func (k *Pair) Check(name, setting string) node.Check {
	leaf := k.Current().Certificate.Leaf
	k.mu.Lock()
	refused := k.reloadErr != ""
	k.mu.Unlock()
	c := node.Check{Name: name, Detail: "valid until " + leaf.NotAfter.UTC().Format(time.DateTime)}
	if end := describeExpiry(leaf, time.Now()); end != "" {
		c.Warning = setting + " " + end + ": renew it"
	}
	if refused {
		c.Warning = strings.TrimPrefix(c.Warning+"; the new "+setting+" is not taken: the log says why", "; ")
	}
	return c
}

// describeExpiry reports when a certificate expires, if that is soon or in the past.
func describeExpiry(leaf *x509.Certificate, now time.Time) string {
	left, life := leaf.NotAfter.Sub(now), leaf.NotAfter.Sub(leaf.NotBefore)
	switch {
	case left <= 0:
		return "has ended at " + leaf.NotAfter.UTC().Format(time.DateTime)
	case left < min(expiryWarning, life/expiryShare):
		return "ends at " + leaf.NotAfter.UTC().Format(time.DateTime)
	}
	return ""
}

// Expiry returns when the certificate expires.
func (k *Pair) Expiry() time.Time { return k.Current().Certificate.Leaf.NotAfter }

// Certificate implements tls.Config.GetCertificate.
func (k *Pair) Certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return k.Current().Certificate, nil
}

// read reads the files, and replaces k.pair if they have changed and are valid. The caller must hold k.mu,
// except in Open.
func (k *Pair) read() (renewed bool, err error) {
	contents := make([][]byte, len(k.files))
	for i, file := range k.files {
		if contents[i], err = authority.ReadPEM(file); err != nil {
			return false, err
		}
	}
	same := len(k.contents) == len(contents)
	for i := range k.contents {
		same = same && bytes.Equal(contents[i], k.contents[i])
	}
	if same {
		return false, nil
	}
	pair, err := tls.X509KeyPair(contents[0], contents[1])
	if err != nil {
		return false, fmt.Errorf("%s, %s: %w", k.files[0], k.files[1], err)
	}
	credentials := node.Credentials{Certificate: &pair}
	if len(contents) > 2 {
		credentials.Authorities = x509.NewCertPool()
		if !credentials.Authorities.AppendCertsFromPEM(contents[2]) {
			return false, fmt.Errorf("%s holds no certificate", k.files[2])
		}
	}
	if k.usable != nil {
		if err := k.usable(credentials); err != nil {
			return false, fmt.Errorf("%s: %w", k.files[0], err)
		}
	}
	k.pair, k.contents = credentials, contents
	return true, nil
}
