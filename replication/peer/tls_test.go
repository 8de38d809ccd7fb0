package peer

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"math/big"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// testAuthority signs certificates for tests.
type testAuthority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *testAuthority {
	t.Helper()
	a := &testAuthority{}
	a.key = newKey(t)
	a.certificate = a.sign(t, &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, a.key)
	return a
}

func newKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func (a *testAuthority) sign(t *testing.T, template *x509.Certificate, key *ecdsa.PrivateKey) *x509.Certificate {
	t.Helper()
	template.SerialNumber = big.NewInt(1)
	if template.NotAfter.IsZero() {
		template.NotAfter = time.Now().Add(time.Hour)
	}
	parent := a.certificate
	if parent == nil {
		parent = template
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), a.key)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return signed
}

// credentials issues credentials for the node with the given id. If change is not nil, it modifies the
// certificate template.
func (a *testAuthority) credentials(t *testing.T, id string, change func(*x509.Certificate)) Credentials {
	t.Helper()
	template := &x509.Certificate{DNSNames: []string{"host.example", id},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	if change != nil {
		change(template)
	}
	key := newKey(t)
	leaf := a.sign(t, template, key)
	pool := x509.NewCertPool()
	pool.AddCert(a.certificate)
	return Credentials{Certificate: &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}, Authorities: pool}
}

// secured returns a function that sets c as the credentials in a Config.
func secured(c Credentials) func(*Config) {
	return func(cfg *Config) {
		cfg.Credentials = func() Credentials { return c }
	}
}

// TestSecuredPeers checks that a node is refused, as a dialer and as a listener, unless it has a
// certificate from the trusted authority for the id that it claims. Nothing that such a node sends may take
// effect.
func TestSecuredPeers(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	for _, tt := range []struct {
		name string
		b    func(*Config)

		answers, isAnswered bool // whether calls to node b succeed, and whether calls from node b succeed
	}{
		{"a member", secured(ours.credentials(t, "b", nil)), true, true},
		{"in clear", nil, false, false},
		{"another authority", secured(theirs.credentials(t, "b", nil)), false, false},
		{"another node's certificate", secured(ours.credentials(t, "c", nil)), false, false},
		{"the id in other letters", secured(ours.credentials(t, "B", nil)), false, false},
		{"expired", secured(ours.credentials(t, "b", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })), false, false},
		{"for servers only", secured(ours.credentials(t, "b", func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] })), true, false},
		{"for clients only", secured(ours.credentials(t, "b", func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[1:] })), false, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var reached atomic.Bool
			answer := map[byte]Handler{1: echo}
			a := startPeer(t, "a", func(cfg *Config) {
				secured(ours.credentials(t, "a", nil))(cfg)
				cfg.acceptTimeout = time.Second
				cfg.Admit = func(Preface) Status { reached.Store(true); return StatusOK }
			}, answer)
			b := startPeer(t, "b", tt.b, answer)
			for _, c := range []struct {
				from, to *Port
				ok       bool
			}{{a, b, tt.answers}, {b, a, tt.isAnswered}} {
				got, err := c.from.Call(within(t, 5*time.Second), c.to.Address(), "", Control, 1, []byte("x"))
				if c.ok != (err == nil) || c.ok != strings.HasSuffix(string(got), ":x") {
					t.Errorf("answer %q, %v", got, err)
				}
			}
			if !tt.answers && !tt.isAnswered && reached.Load() {
				t.Error("what a stranger said was looked at")
			}
		})
	}
}

// TestCheckCredentials checks that Credentials.Check rejects certificates that no peer would accept.
func TestCheckCredentials(t *testing.T) {
	ours := newAuthority(t)
	if err := ours.credentials(t, "n1", nil).Check("n1"); err != nil {
		t.Error(err)
	}
	foreign := ours.credentials(t, "n1", nil)
	foreign.Authorities = x509.NewCertPool()
	for want, bad := range map[string]Credentials{
		`not for node "n1"`: ours.credentials(t, "n2", nil),
		"unknown authority": foreign,
		"expired":           ours.credentials(t, "n1", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }),
		"key usage":         ours.credentials(t, "n1", func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] }),
	} {
		if err := bad.Check("n1"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// TestTLSFailuresAreLogged checks that repeated TLS failures are logged once, so that an operator can see
// which node has the wrong certificate.
func TestTLSFailuresAreLogged(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	var mu sync.Mutex
	logs := map[string]*bytes.Buffer{"a": {}, "b": {}}
	peer := func(id string, by *testAuthority) *Port {
		return startPeer(t, id, func(cfg *Config) {
			secured(by.credentials(t, id, nil))(cfg)
			cfg.Logger = slog.New(slog.NewTextHandler(lockedWriter{&mu, logs[id]}, nil))
		}, nil)
	}
	a, b := peer("a", ours), peer("b", theirs)
	for range 5 {
		if _, err := a.Probe(within(t, 5*time.Second), b.Address(), "b"); err == nil {
			t.Fatal("the stranger was believed")
		}
	}
	for id, want := range map[string]string{"a": "the peer's certificate is not accepted", "b": "the peer does not accept this node's certificate"} {
		testenv.Eventually(t, want, func() bool {
			mu.Lock()
			defer mu.Unlock()
			return strings.Count(logs[id].String(), want) == 1
		})
	}
	var refused *RefusedError
	if _, err := a.Probe(within(t, time.Second), b.Address(), "b"); errors.As(err, &refused) {
		t.Errorf("a stranger's answer counts: %v", err)
	}
}

type lockedWriter struct {
	mu *sync.Mutex
	*bytes.Buffer
}

func (w lockedWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.Buffer.Write(b)
}
