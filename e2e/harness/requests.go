package harness

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// Exec runs a statement that writes, and returns its offset.
func (c *Client) Exec(t testing.TB, sql string, params ...any) (uint64, error) {
	return c.Do(RequestContext(t), http.MethodPost, "/v1/sql/exec", map[string]any{"sql": sql, "params": params}, nil)
}

// Query runs a linearizable SQL query once the node has applied offset, and returns the rows as JSON.
func (c *Client) Query(t testing.TB, sql string, offset uint64) string {
	t.Helper()
	var out struct{ Rows json.RawMessage }
	path := "/v1/sql/query?consistency=linearizable&" + AtLeast(offset)
	if _, err := c.Do(RequestContext(t), http.MethodPost, path, map[string]any{"sql": sql}, &out); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return string(out.Rows)
}

// CallSQL posts body to a route under /v1/sql, and retries with the same idempotency key until the outcome
// is definite. It returns the status and the body of the response.
func (c *Client) CallSQL(t *testing.T, route, body string) (answer string) {
	t.Helper()
	key := rand.Text()
	clienttest.WaitFor(t, route+" "+body, func() error {
		req, _ := http.NewRequestWithContext(RequestContext(t), http.MethodPost, c.URL+"/v1/sql/"+route, strings.NewReader(body))
		req.Header = http.Header{"Content-Type": {"application/json"}, "Idempotency-Key": {key}}
		res, err := c.HTTP.Do(req)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		var got json.RawMessage
		if err = json.NewDecoder(res.Body).Decode(&got); err == nil && res.StatusCode >= http.StatusInternalServerError {
			err = fmt.Errorf("%d %s", res.StatusCode, got)
		}
		answer = fmt.Sprintf("%d %s", res.StatusCode, got)
		return err
	})
	return answer
}

// Offset returns the last offset that the node has applied.
func (c *Client) Offset(t *testing.T) uint64 {
	t.Helper()
	offset, err := c.Do(RequestContext(t), http.MethodGet, "/v1/vector", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return offset
}

// AtLeast returns a query string that makes a read wait until the node has applied offset, with a longer
// timeout than the default.
func AtLeast(offset uint64) string { return fmt.Sprintf("min_offset=%d&wait_ms=30000", offset) }

// MustDo is like c.Do, but ends the test if the request fails.
func MustDo(t *testing.T, c *Client, method, path string, body, out any) {
	t.Helper()
	if _, err := c.Do(t.Context(), method, path, body, out); err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
}

// ExecScript runs an SQL script that must succeed.
func ExecScript(t *testing.T, c *Client, script string) {
	t.Helper()
	MustDo(t, c, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": script, "script": true}, nil)
}

// Collection is the API's description of a collection.
type Collection struct {
	Dim       int    `json:"dim"`
	Count     uint64 `json:"count"`
	Segments  int    `json:"segments"`
	Deleted   uint64 `json:"deleted"`
	Unindexed uint64 `json:"unindexed"`
}

// MetricValue returns the value of a series in the metrics of a node.
func MetricValue(t testing.TB, p *Process, series string) float64 {
	t.Helper()
	res, err := p.RoundTrip(RequestContext(t), http.MethodGet, "/v1/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (.*)$`).FindSubmatch(text)
	if found == nil {
		t.Fatalf("no metric %s", series)
	}
	value, _ := strconv.ParseFloat(string(found[1]), 64)
	return value
}

// APIKey is an API key for clusters whose tests sign tokens.
const APIKey = "the-API-key-of-the-cluster-of-an-example"
