package commands

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/authority"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/keypair"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

// makeCerts runs "kissvdb certs" and returns its output.
func makeCerts(t *testing.T, args ...string) string {
	t.Helper()
	stdout, stderr, code := runOnce(append([]string{"certs"}, args...)...)
	if code != exitOK || stderr != "" {
		t.Fatalf("certs %q: exit %d, %s", args, code, stderr)
	}
	return stdout
}

func leafOf(t *testing.T, dir, node string) *tls.Certificate {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, node, "node.crt"), filepath.Join(dir, node, "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	return &pair
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestCerts runs the command repeatedly on one directory: keys and names are preserved, and a
// certificate is renewed only when needed.
func TestCerts(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	if said := makeCerts(t, "--dir", dir); strings.Count(said, "new") != 4 {
		t.Errorf("at first: %s", said)
	}
	keys := readFile(t, dir, "ca.key") + readFile(t, dir, "n1", "node.key")
	first := leafOf(t, dir, "n1")
	if said := makeCerts(t, "--dir", dir, "n1"); strings.Count(said, "kept") != 2 || leafOf(t, dir, "n1").Leaf.SerialNumber.Cmp(first.Leaf.SerialNumber) != 0 {
		t.Errorf("again: %s", said)
	}
	for _, step := range []struct{ args, verdict, names string }{
		{"n1=db1.example,10.0.0.1", "renewed", "n1 db1.example 10.0.0.1"},
		{"n1", "kept", "n1 db1.example 10.0.0.1"},
		{"n1=10.0.0.1", "kept", "n1 db1.example 10.0.0.1"},
		{"--renew n1", "renewed", "n1 db1.example 10.0.0.1"},
		{"--renew n1=::1", "renewed", "n1 ::1"},
		{"--renew --days 1 n1", "renewed", "n1 ::1"},
		// A certificate is renewed when less than a third of its lifetime remains. The one-day certificate
		// from the previous step is backdated by another day, so half of its lifetime remains, and it is
		// kept.
		{"n1", "kept", "n1 ::1"},
	} {
		said := makeCerts(t, append([]string{"--dir", dir}, strings.Fields(step.args)...)...)
		lines := strings.Split(said, "\n")
		if names := authority.Names(leafOf(t, dir, "n1").Leaf); !strings.Contains(lines[1], step.verdict) || !slices.Equal(names, strings.Fields(step.names)) {
			t.Errorf("%s: %v, %s", step.args, names, said)
		}
	}
	if keys != readFile(t, dir, "ca.key")+readFile(t, dir, "n1", "node.key") {
		t.Error("a key was replaced")
	}
	for file, mode := range map[string]os.FileMode{"ca.key": 0o600, "n1": 0o700, "n1/node.key": 0o600, "n1/node.crt": 0o644, "n1/ca.crt": 0o644} {
		if info, err := os.Stat(filepath.Join(dir, file)); err != nil || info.Mode().Perm() != mode {
			t.Errorf("%s: %v, %v", file, info.Mode(), err)
		}
	}
	ca, _, err := authority.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := ca.Provide(filepath.Join(dir, "n3"), "n3", nil, time.Hour, true); err != nil {
		t.Fatal(err)
	}
	if said := makeCerts(t, "--dir", dir); strings.Count(said, "kept") != 3 || strings.Count(said, "renewed") != 1 {
		t.Errorf("with one that ends in an hour: %s", said)
	}
	if end := leafOf(t, dir, "n2").Leaf.NotAfter; time.Until(end) < 824*24*time.Hour {
		t.Errorf("a certificate ends %v", end)
	}
}

// TestCertsRefusals checks that a corrupt file is reported and left unchanged.
func TestCertsRefusals(t *testing.T) {
	dir := t.TempDir()
	makeCerts(t, "--dir", dir, "n1", "n2")
	damage := func(text string, path ...string) {
		if err := os.WriteFile(filepath.Join(append([]string{dir}, path...)...), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	damage("not a key", "n1", "node.key")
	damage(readFile(t, dir, "ca.key"), "n2", "node.key")
	for _, args := range [][]string{{"n1"}, {"n2"}, {"--renew", "n1"}, {"--renew", "n2"}} {
		_, stderr, code := runOnce(append([]string{"certs", "--dir", dir}, args...)...)
		if code != exitError || !strings.Contains(stderr, "node.key") {
			t.Errorf("%q: exit %d, %s", args, code, stderr)
		}
	}
	if readFile(t, dir, "n1", "node.key") != "not a key" {
		t.Error("a damaged key was replaced")
	}
	if err := os.Remove(filepath.Join(dir, "ca.key")); err != nil {
		t.Fatal(err)
	}
	if _, stderr, code := runOnce("certs", "--dir", dir, "n3"); code != exitError || !strings.Contains(stderr, "ca.key") {
		t.Errorf("without the authority's key: exit %d, %s", code, stderr)
	}
}

// TestSecuredNodes checks that three nodes form a cluster with generated certificates on both the peer port
// and the API, and that commands connect only if they trust the CA and use a host name in the certificate.
func TestSecuredNodes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	makeCerts(t, "--dir", dir, "n1=127.0.0.1", "n2=127.0.0.1", "n3=127.0.0.1")
	plan := (&Dev{Nodes: 3, Port: freePorts(t, 3)}).plan()
	var peers []string
	for _, node := range plan {
		peers = append(peers, node.id+"="+loopback(node.port+1))
	}
	for _, node := range plan {
		crt, key, ca := filepath.Join(dir, node.id, "node.crt"), filepath.Join(dir, node.id, "node.key"), filepath.Join(dir, node.id, "ca.crt")
		start(t, []string{"CLUSTER_TLS_CERT=" + crt, "CLUSTER_TLS_KEY=" + key, "CLUSTER_TLS_CA=" + ca, "TLS_CERT=" + crt, "TLS_KEY=" + key},
			"--node-id", node.id, "--port", fmt.Sprint(node.port), "--data-dir", filepath.Join(t.TempDir(), node.id), "--peers", strings.Join(peers, ","))
	}
	trust := []string{"--tls-ca", filepath.Join(dir, "ca.crt"), "--port"}
	for _, node := range plan {
		testenv.Eventually(t, node.id+" ready", func() bool {
			_, _, code := runOnce(append([]string{"health", "--ready"}, append(trust, fmt.Sprint(node.port))...)...)
			return code == exitOK
		})
	}
	first := fmt.Sprint(plan[0].port)
	if stdout, stderr, code := runOnce(append([]string{"verify"}, append(trust, first)...)...); code != exitOK || strings.Count(stdout, "equal") != 3 {
		t.Errorf("verify: exit %d, %s, %s", code, stdout, stderr)
	}
	if _, stderr, code := runOnce("status", "--bind", "localhost", "--tls-ca", filepath.Join(dir, "ca.crt"), "--port", first); code != exitError || !strings.Contains(stderr, "not localhost") {
		t.Errorf("a host that the certificate does not name: exit %d, %s", code, stderr)
	}
	makeCerts(t, "--dir", filepath.Join(dir, "others"), "n1")
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	for _, wrong := range [][]string{
		{first},
		{first, "--tls-ca", filepath.Join(dir, "others", "ca.crt")},
		{plain.URL[strings.LastIndexByte(plain.URL, ':')+1:], "--tls-ca", filepath.Join(dir, "ca.crt")},
	} {
		if _, stderr, code := runOnce(append([]string{"status", "--port"}, wrong...)...); code != exitError || !strings.Contains(stderr, "--tls-ca") {
			t.Errorf("with %q: exit %d, %s", wrong, code, stderr)
		}
	}
}

// TestKeyPairIsRenewed replaces the certificate file of a key pair that is in use. An invalid certificate
// must be ignored with a warning, and a renewed certificate must be loaded.
func TestKeyPairIsRenewed(t *testing.T) {
	dir := t.TempDir()
	makeCerts(t, "--dir", dir, "n1", "n2")
	var log output
	crt, key := filepath.Join(dir, "n1", "node.crt"), filepath.Join(dir, "n1", "node.key")
	check := func(c node.Credentials) error { return c.Check("n1") }
	pair, err := keypair.Open(settings.NewLogger(&log, 0, settings.LogText), check, crt, key, filepath.Join(dir, "n1", "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	look := func() time.Time {
		pair.Reload()
		return pair.Expiry()
	}
	first := look()
	good := readFile(t, crt)
	for _, bad := range []string{"", readFile(t, dir, "n2", "node.crt")} {
		if err := os.WriteFile(crt, []byte(bad), 0o644); err != nil {
			t.Fatal(err)
		}
		// Load the bad certificate twice, to check that it is logged only once.
		for range 2 {
			if look() != first {
				t.Error("a bad certificate was taken")
			}
		}
		if c := pair.Check("x", "CERT"); c.Warning != "the new CERT is not taken: the log says why" {
			t.Errorf("checked: %+v", c)
		}
	}
	if n := strings.Count(log.String(), "keeping the old one"); n != 2 {
		t.Errorf("%d warnings for two bad files: %s", n, log.String())
	}
	if err := os.WriteFile(crt, []byte(good), 0o644); err != nil {
		t.Fatal(err)
	}
	makeCerts(t, "--dir", dir, "--renew", "--days", "3", "n1")
	if end := look(); !end.Before(first) || !strings.Contains(log.String(), "certificate renewed") {
		t.Errorf("after the renewal it ends %v: %s", end, log.String())
	}
}
