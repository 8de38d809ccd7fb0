package api

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func (f *fixture) batch(body string) answer {
	f.t.Helper()
	return f.do("POST", "/v1/state/batch_put", body, nil)
}

func TestBatch(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	a := f.batch(`{"operations":[{"key":"a","value":{ "x" : 1 }},{"key":"a","value":2},{"key":"b","value":1,"if_revision":7},{"key":"docidx:x","value":1},{"key":"","value":1},{"value":null,"key":"\u0063"}]}`)
	a.body = regexp.MustCompile(`"message":"if_revision[^"]*"`).ReplaceAllString(a.body, `"message":"if_revision"`)
	a.want(t, 200, `{"results":[{"status":"ok","key":"a","revision":1,"expires_at_ms":null},`+
		`{"status":"ok","key":"a","revision":2,"expires_at_ms":null},`+
		`{"status":"error","key":"b","error":{"error":"revision_mismatch","message":"if_revision"}},`+
		`{"status":"error","key":"docidx:x","error":{"error":"invalid_argument","message":"keys that begin with docidx: belong to the document index and cannot be written"}},`+
		`{"status":"error","key":"","error":{"error":"invalid_argument","message":"key is empty"}},`+
		`{"status":"ok","key":"c","revision":1,"expires_at_ms":null}]}`)
	if got := a.header.Get("Kiss-Offset"); got != "3" {
		t.Errorf("Kiss-Offset is %q", got)
	}
	f.get("/v1/state/a").want(t, 200, `{"key":"a","value":2,"revision":2,"expires_at_ms":null}`)
	// If all puts are rejected, nothing is written, but the response is still a 200 with a result for each
	// put.
	none := f.batch(`{"operations":[{"key":"","value":1}]}`)
	if none.status != 200 || !strings.Contains(none.body, `"status":"error"`) || f.node.Offset() != 3 {
		t.Errorf("%d %s at %d", none.status, none.body, f.node.Offset())
	}
}

func TestBatchAtomic(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.batch(`{"atomic":true,"operations":[{"key":"a","value":1},{"key":"b","value":2,"if_revision":0}]}`).
		want(t, 200, `{"results":[{"status":"ok","key":"a","revision":1,"expires_at_ms":null},{"status":"ok","key":"b","revision":1,"expires_at_ms":null}]}`)
	for _, c := range []struct {
		operations string
		status     int
		code       string
		index      int
	}{
		{`[{"key":"x","value":1},{"key":"b","value":2,"if_revision":0}]`, 409, "revision_mismatch", 1},
		{`[{"key":"x","value":1},{"key":"b","value":2},{"key":"docidx:1","value":1}]`, 400, "invalid_argument", 2},
		{`[{"key":"x","value":1},{"key":"","value":2}]`, 400, "invalid_argument", 1},
		{`[{"key":"` + strings.Repeat("k", 513) + `","value":2}]`, 400, "invalid_argument", 0},
		{`[{"key":"x","value":1},{"key":"b","value":"` + strings.Repeat("v", 64<<10) + `"}]`, 413, "payload_too_large", 1},
		{`[{"key":"x","value":1},{"key":"b"}]`, 422, "unprocessable", 1},
	} {
		a := f.batch(`{"atomic":true,"operations":` + c.operations + `}`)
		a.want(t, c.status, c.code)
		if !strings.Contains(a.body, `"operation":`+strconv.Itoa(c.index)+`}`) {
			t.Errorf("%s does not name operation %d", a.body, c.index)
		}
	}
	f.get("/v1/state/x").want(t, 404, "not_found")
}

func TestBatchShapes(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.MaxStateBatch = 3 })
	for _, c := range []struct {
		body   string
		status int
		code   string
	}{
		{`{"operations":[]}`, 400, "invalid_argument"},
		{`{"operations":[1,2,3,4]}`, 400, "invalid_argument"},
		{`{"operations":[{"key":"a","value":1}]} []`, 400, "invalid_argument"},
		{`{}`, 422, "unprocessable"},
		{`[]`, 422, "unprocessable"},
		{`{"operations":null}`, 422, "unprocessable"},
		{`{"operations":{}}`, 422, "unprocessable"},
		{`{"operations":[1]}`, 422, "unprocessable"},
		{`{"operations":[{}]}`, 422, "unprocessable"},
		{`{"operations":[{"key":"a"}]}`, 422, "unprocessable"},
		{`{"operations":[{"value":1}]}`, 422, "unprocessable"},
		{`{"operations":[{"key":null,"value":1}]}`, 422, "unprocessable"},
		{`{"operations":[{"key":1,"value":1}]}`, 422, "unprocessable"},
		{`{"operations":[{"key":"a","value":1,"ttl_ms":-1}]}`, 422, "unprocessable"},
		{`{"operations":[{"key":"a","value":1}],"atomic":1}`, 422, "unprocessable"},
		{`{"operations":[{"key":"a","value":` + strings.Repeat("[", 129) + strings.Repeat("]", 129) + `}]}`, 422, "unprocessable"},
		{`{"operations":[{"key":"a","value":1},{"key":"b","value":1},{"key":"c","value":1,"key":"d"}]}`, 422, "unprocessable"},
	} {
		f.batch(c.body).want(t, c.status, c.code)
	}
	if f.node.Offset() != 0 {
		t.Errorf("refused batches left %d events", f.node.Offset())
	}
	for _, message := range []string{"operations required", "too many operations"} {
		body := `{"operations":[]}`
		if message == "too many operations" {
			body = `{"operations":[1,2,3,4]}`
		}
		if a := f.batch(body); !strings.Contains(a.body, message) {
			t.Errorf("%s does not contain %q", a.body, message)
		}
	}
	if a := f.batch(`{"atomic":null,"other":[],"operations":[{"key":"a","value":` + strings.Repeat("[", 128) + strings.Repeat("]", 128) + `},{"key":"b","value":1},{"key":"c","value":1}]}`); a.status != 200 {
		t.Errorf("%d %s", a.status, a.body)
	}
}

// TestBatchGet checks that batch_get returns the same items as individual GETs, both for the API key and
// for a token with rules.
func TestBatchGet(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	admin := headers{"X-API-Key": signingKey}
	f.do("PUT", "/v1/state/a", `{"value":null,"ttl_ms":3600000}`, admin)
	f.do("PUT", "/v1/doc/cards/a", `{"owner":"ann"}`, admin)
	f.do("PUT", "/v1/doc/cards/b", `{"owner":"bob"}`, admin)
	ann := ruled(t, []string{"state/a", "state/none"}, `doc/cards read {"owner":"ann"}`)
	keys := []string{"a", "none", "doc:cards:a", "doc:cards:b", "docidx:cards:owner:ann", "docidx:cards:owner:bob", "a"}
	for missing, sender := range map[int]headers{1: admin, 3: ann} {
		var want []string
		for _, key := range keys {
			single := f.do("GET", "/v1/state/"+key, "", sender)
			if single.status == 404 {
				single.body = "null"
				missing--
			}
			want = append(want, single.body)
		}
		a := f.do("POST", "/v1/state/batch_get", `{"keys":["`+strings.Join(keys, `","`)+`"]}`, sender)
		a.want(t, 200, `{"results":[`+strings.Join(want, ",")+`]}`)
		if offset := a.header.Get("Kiss-Offset"); offset != strconv.FormatUint(f.node.Offset(), 10) || missing != 0 {
			t.Errorf("at offset %s: %s", offset, a.body)
		}
	}
	for _, c := range []struct {
		query, body string
		status      int
		want        string
	}{
		{"", `{"keys":["a","other"]}`, 403, `"operation":1`},
		{"", `{"keys":["a",7]}`, 422, "a key must be a string"},
		{"", `{"keys":"a"}`, 422, "keys must be an array"},
		{"", `{"keys":[]}`, 400, "keys required"},
		{"", `{"keys":["doc:cards:` + strings.Repeat("k", 512) + `"]}`, 400, "MAX_KEY_LEN"},
		{"", `{"keys":[` + strings.Repeat(`"a",`, 256) + `"a"]}`, 400, "MAX_STATE_BATCH"},
		{"?min_offset=1000&wait_ms=1", `{"keys":["a"]}`, 503, "stale_read"},
	} {
		if a := f.do("POST", "/v1/state/batch_get"+c.query, c.body, ann); a.status != c.status || !strings.Contains(a.body, c.want) {
			t.Errorf("%.40s: %d %s", c.body, a.status, a.body)
		}
	}
}
