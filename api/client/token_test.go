package client

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// readCases returns the cases in a file that all clients share.
func readCases[T any](t testing.TB, name string) (cases []T) {
	text, err := os.ReadFile("testdata/" + name)
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil {
		t.Fatal(err)
	}
	return cases
}

// credentialOf turns a JSON object into a token with these claims, and returns any other text unchanged.
func credentialOf(text string) string {
	if !strings.HasPrefix(text, "{") {
		return text
	}
	return "e30." + base64.RawURLEncoding.EncodeToString([]byte(text)) + ".c2ln"
}

func TestTokenCases(t *testing.T) {
	situations := map[string]situation{
		"read": {}, "write": {}, "call": {writingCall: true},
		"unknown_write": {unknown: true}, "unknown_call": {writingCall: true, unknown: true},
	}
	type tokenCase struct {
		Name, Refused, Fresh string
		Continues            []string
	}
	for _, c := range readCases[tokenCase](t, "tokens.json") {
		for name, s := range situations {
			got := s.allows(credentialOf(c.Refused), credentialOf(c.Fresh))
			if got != slices.Contains(c.Continues, name) {
				t.Errorf("%s: %s continues: %v", c.Name, name, got)
			}
		}
	}
}

// A groupRefuser is a slow node that refuses shared requests. It checks that Ann writes only the key "ann", and Bob
// only the key "bob".
type groupRefuser struct {
	t      *testing.T
	groups atomic.Int32
}

func (n *groupRefuser) RoundTrip(r *http.Request) (*http.Response, error) {
	status, text := http.StatusOK, "{}"
	if r.Method != http.MethodGet {
		time.Sleep(time.Millisecond)
		body, _ := io.ReadAll(r.Body)
		user := claimsOf(r.Header.Get("Authorization"))["sub"]
		for _, target := range targetsOf(&request{method: r.Method, path: r.URL.Path, body: body}) {
			if target.key != user {
				n.t.Errorf("%s writes the key %s as %v", r.URL.Path, target.key, user)
			}
		}
	}
	if r.URL.Path == "/v1/tx" {
		n.groups.Add(1)
		status, text = http.StatusBadRequest, `{"error":"invalid_argument","operation":0}`
	}
	header := http.Header{"Kiss-Node": {"n1"}}
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(text))}, nil
}

// TestCombinedCallsKeepTheirUsers changes the user while calls wait in a group, and before they are sent alone.
func TestCombinedCallsKeepTheirUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var user atomic.Value
		token := func() string { return credentialOf(`{"sub":"` + user.Load().(string) + `"}`) }
		node := &groupRefuser{t: t}
		c, err := Open(Config{Endpoints: []string{"http://node"}, HTTP: &http.Client{Transport: node}, Token: token})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		var puts sync.WaitGroup
		for _, name := range slices.Repeat([]string{"ann", "bob"}, maxWrites) {
			user.Store(name)
			puts.Go(func() {
				if _, err := c.Put(t.Context(), name, 1); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		puts.Wait()
		if node.groups.Load() == 0 {
			t.Error("no calls were combined")
		}
	})
}
