package authority

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Provide writes the TLS files of the node with the given id to dir: its key, its certificate and the CA
// certificate. The node's certificate is also valid for an API served at hosts; if hosts is empty, an
// existing certificate keeps its names. An existing certificate is renewed if renew is set, if less than a
// third of its lifetime remains, if it lacks the id or one of the hosts, or if another authority signed it.
// status is "new", "kept" or "renewed".
func (a *Authority) Provide(
	dir, id string, hosts []string, lifetime time.Duration, renew bool,
) (leaf *x509.Certificate, status string, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, "", err
	}
	crt, key := filepath.Join(dir, "node.crt"), filepath.Join(dir, "node.key")
	old, err := tls.LoadX509KeyPair(crt, key)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		status = "new"
	case err != nil:
		return nil, "", fmt.Errorf("%s, %s: %w", crt, key, err)
	case len(hosts) == 0:
		hosts = Names(old.Leaf)
	}
	if status == "" && !renew && a.isCurrent(old.Leaf, id, hosts) {
		return old.Leaf, "kept", replaceIfChanged(filepath.Join(dir, "ca.crt"), a.pem)
	}
	if status == "" {
		status = "renewed"
	}
	signer, err := openKey(key)
	if err != nil {
		return nil, "", err
	}
	text, err := a.issue(id, hosts, signer, time.Now().Add(lifetime))
	if err != nil {
		return nil, "", err
	}
	err = errors.Join(replaceIfChanged(filepath.Join(dir, "ca.crt"), a.pem), replaceFile(crt, text, 0o644))
	if err != nil {
		return nil, "", err
	}
	issued, err := tls.LoadX509KeyPair(crt, key)
	return issued.Leaf, status, err
}

// isCurrent reports whether a certificate needs no renewal.
func (a *Authority) isCurrent(leaf *x509.Certificate, id string, hosts []string) bool {
	lifetime := leaf.NotAfter.Sub(leaf.NotBefore)
	names := Names(leaf)
	lacks := func(name string) bool { return !slices.Contains(names, name) }
	return time.Until(leaf.NotAfter) > lifetime/3 && leaf.CheckSignatureFrom(a.Certificate) == nil &&
		!lacks(id) && !slices.ContainsFunc(hosts, lacks)
}

// Names returns the node id and the hosts in a certificate issued by Provide.
func Names(leaf *x509.Certificate) []string {
	names := slices.Clone(leaf.DNSNames)
	for _, address := range leaf.IPAddresses {
		names = append(names, address.String())
	}
	return names
}

// replaceIfChanged replaces the content of file with text, unless the two are already equal.
func replaceIfChanged(file string, text []byte) error {
	if old, err := os.ReadFile(file); err == nil && bytes.Equal(old, text) {
		return nil
	}
	return replaceFile(file, text, 0o644)
}

// Load reads the files that Provide wrote to dir.
func Load(dir string) (*tls.Certificate, *x509.CertPool, error) {
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "node.crt"), filepath.Join(dir, "node.key"))
	if err != nil {
		return nil, nil, err
	}
	text, err := ReadPEM(filepath.Join(dir, "ca.crt"))
	if err != nil {
		return nil, nil, err
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(text)
	return &pair, trusted, nil
}
