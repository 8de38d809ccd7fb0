package harness

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/replication/consensus"
)

// MustSet writes a value through m, retrying until it is accepted, and returns the offset. The write must be
// safe to apply twice.
func (m *Member) MustSet(key, value string) uint64 {
	m.t.Helper()
	var offset uint64
	m.WaitFor("a write through "+m.ID, func() (err error) {
		_, offset, err = m.Set(m.Context(), key, value)
		return err
	})
	return offset
}

// OutrunFullDisks writes an entry through m that is too large for any follower with a full disk, so that such a follower
// stays behind. If the follower has missed only a little, it catches up whenever a new leader is elected.
func (m *Member) OutrunFullDisks() {
	m.t.Helper()
	// One value cannot be that large, but an atomic batch is a single entry too.
	value := strings.Repeat("x", 32<<10)
	var puts []map[string]string
	for i := range consensus.MaxOpeningBytes/len(value) + 1 {
		puts = append(puts, map[string]string{"key": fmt.Sprint("filler", i), "value": value})
	}
	batch := map[string]any{"atomic": true, "operations": puts}
	m.WaitFor("a large write through "+m.ID, func() error {
		_, err := m.Do(m.Context(), http.MethodPost, "/v1/state/batch_put", batch, nil)
		return err
	})
}

// Expect checks that key has the given value on m, once m has applied offset.
func (m *Member) Expect(key, value string, offset uint64) {
	m.t.Helper()
	item, at, err := m.Get(m.Context(), key, AtLeast(offset))
	if err != nil {
		m.t.Fatalf("%s: get %s: %v", m.ID, key, err)
	}
	if got := string(item.Value); got != `"`+value+`"` || at < offset {
		m.t.Fatalf("%s: %s is %s at offset %d, want %q at %d or later", m.ID, key, got, at, value, offset)
	}
}

// Describe returns the description of a vector collection.
func (m *Member) Describe(name string) (c Collection) {
	m.t.Helper()
	if _, err := m.Client.Do(RequestContext(m.t), http.MethodGet, "/v1/vector/"+name, nil, &c); err != nil {
		m.t.Fatal(err)
	}
	return c
}

// RawResponse is a response with its whole body. The body of a stream ends where it has broken off.
type RawResponse struct {
	*http.Response
	Text string
}

// Open sends a request and returns once the response header has arrived. header holds pairs of names and values.
func (m *Member) Open(method, path, body string, header ...string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(m.Context(), method, m.URL+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	return m.HTTP.Do(req)
}

// Exchange is like Open, but also reads the body.
func (m *Member) Exchange(method, path, body string, header ...string) RawResponse {
	m.t.Helper()
	res, err := m.Open(method, path, body, header...)
	m.Must(err)
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	if res.Request.Context().Err() != nil {
		m.t.Fatalf("the response to %s has not ended: %q", path, text)
	}
	return RawResponse{res, string(text)}
}

// Succeed is like Exchange, but fails the test unless the status is 200.
func (m *Member) Succeed(method, path, body string, header ...string) RawResponse {
	m.t.Helper()
	res := m.Exchange(method, path, body, header...)
	if res.StatusCode != http.StatusOK {
		m.t.Fatalf("%s %s on %s: %d %s", method, path, m.ID, res.StatusCode, res.Text)
	}
	return res
}

// WaitStale waits until the responses of m have the header Kiss-Stale, or until they lack it.
func (m *Member) WaitStale(stale bool) {
	m.t.Helper()
	clienttest.WaitFor(m.t, fmt.Sprintf("stale=%v on %s", stale, m.ID), func() error {
		if value := m.Succeed("GET", "/v1/health", "").Header.Get("Kiss-Stale"); (value != "") != stale {
			return fmt.Errorf("Kiss-Stale is %q", value)
		}
		return nil
	})
}
