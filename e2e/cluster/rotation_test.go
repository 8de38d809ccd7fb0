package cluster

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestKeyRotation replaces the API key of a cluster node by node, as docs/SECURITY.md describes. Clients
// with keys and tokens must be able to write, read and follow the stream throughout. Afterwards the old key
// and its tokens must be refused.
func TestKeyRotation(t *testing.T) {
	t.Parallel()
	const before, after = "the key before, of thirty-two bytes", "the key after, of thirty-two bytes!"
	c := harness.NewProcesses(t, 3)
	t.Cleanup(c.KillAll)
	var urls []string
	for _, p := range c.Nodes() {
		urls = append(urls, p.URL)
		p.SetEnv(keyVariable(before))
		p.Start()
	}
	c.WaitReady()
	restart := func(environ ...string) {
		t.Helper()
		for _, p := range c.Nodes() {
			p.Signal(syscall.SIGTERM)
			if err := p.Wait(harness.RequestTimeout); err != nil {
				t.Fatal(err)
			}
			p.SetEnv(environ...)
			p.Start()
			c.WaitReady()
		}
	}
	open := func(credential string) *client.Client {
		t.Helper()
		opened, err := client.Open(client.Config{Endpoints: urls, APIKey: credential})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(opened.Close)
		return opened
	}

	keyUser, tokenUser := use(t, open(keyText(before)), "key"), use(t, open(signToken(t, before)), "token")
	restart(keyVariable(after), "RUSTKISS_API_KEY_PREVIOUS="+keyText(before))
	keyUser()
	tokenUser()
	keyUser, tokenUser = use(t, open(keyText(after)), "key"), use(t, open(signToken(t, after)), "token")
	restart(keyVariable(after))
	keyUser()
	tokenUser()

	for _, credential := range []string{keyText(before), signToken(t, before)} {
		for _, url := range urls {
			if _, err := open(credential).At(url).Get(t.Context(), "key"); !errors.Is(err, client.ErrUnauthorized) {
				t.Errorf("%s takes what was replaced: %v", url, err)
			}
		}
	}
	for _, p := range c.Nodes() {
		log := p.Log().String()
		for _, secret := range []string{keyText(before), keyText(after), "eyJ"} {
			if strings.Contains(log, secret) {
				t.Errorf("the log of %s has a key or a token", p.ID)
			}
		}
	}
}

// keyText replaces the spaces in key, so that it is valid as a setting.
func keyText(key string) string { return strings.ReplaceAll(key, " ", "-") }

func keyVariable(key string) string { return "RUSTKISS_API_KEY=" + keyText(key) }

// signToken runs kissvdb token.
func signToken(t *testing.T, key string) string {
	t.Helper()
	bin := harness.Program(t)
	sign := exec.Command(bin, "token", "--write", "state/token")
	sign.Env = []string{keyVariable(key)}
	text, err := sign.Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(bytes.TrimSpace(text))
}

// use continuously writes numbers to key and follows them in the stream, until the returned function is
// called. No write may fail, get lost or be applied twice.
func use(t *testing.T, c *client.Client, key string) (end func()) {
	t.Helper()
	const last = -1
	if _, err := c.Put(t.Context(), key, 0); err != nil {
		t.Fatal(err)
	}
	start := c.Offset()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for n := 1; n != last+1; n++ {
			if ctx.Err() != nil {
				n = last
			}
			if _, err := c.Put(t.Context(), key, n); err != nil {
				t.Errorf("write %d with the %s: %v", n, key, err)
				return
			}
		}
	})
	running.Go(func() {
		seen := 0
		for event, err := range c.Stream(t.Context(), client.Events{After: start, KeyPrefix: key}) {
			n := 0
			if err == nil {
				err = event.Decode(&n)
			}
			if n == last && seen > 0 {
				return
			}
			if err != nil || n != seen+1 {
				t.Errorf("the stream with the %s has %d after %d: %v", key, n, seen, err)
				return
			}
			seen = n
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
