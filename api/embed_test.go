package api

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node/embedding"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

const (
	embedPath    = "/v1/embed/articles"
	askPath      = "/v1/doc/articles/ask"
	embedSetting = `{"model":"m","fields":["title","body"],"filter_fields":["tenant"]}`
)

// embedFixture is a fixture with a provider and two embedded documents.
type embedFixture struct {
	*fixture
	provider *embeddingtest.Provider
}

func newEmbedFixture(t *testing.T) *embedFixture {
	t.Parallel()
	f := &embedFixture{provider: embeddingtest.New(64)}
	server := httptest.NewServer(f.provider)
	t.Cleanup(server.Close)
	f.fixture = newFixture(t, func(c *Config) { c.APIKey, c.EmbedURL, c.EmbedAPIKey = signingKey, server.URL, "sk-1" })
	f.admin("PUT", "/v1/doc/articles/pumps", `{"title":"Pumps","body":"Rinse the filter.","tenant":"a"}`)
	f.admin("PUT", "/v1/doc/articles/fans", `{"title":"Fans","body":["Oil the axle.","Dust it."],"tenant":"b"}`)
	f.admin("PUT", embedPath, embedSetting).contains(t, `"ready":`)
	testenv.Until(t, func() bool { return strings.Contains(f.admin("GET", embedPath, "").body, `"ready":true`) })
	return f
}

func (f *embedFixture) admin(method, path, body string) answer {
	f.t.Helper()
	return f.do(method, path, body, headers{"X-API-Key": signingKey})
}

func TestEmbedAndAsk(t *testing.T) {
	f := newEmbedFixture(t)
	const status = `{"model":"m","fields":["title","body"],"filter_fields":["tenant"],"passage_bytes":1000,` +
		`"max_passages":2000,"passages":4,"queued":0,"failed":0,"ready":true}`
	f.admin("GET", embedPath, "").want(t, 200, status)
	f.admin("PUT", embedPath, embedSetting).want(t, 200, status)
	f.admin("POST", askPath, `{"text":"rinse filter","limit":1,"fields":["title"]}`).want(t, 200,
		`{"hits":[{"id":"pumps","field":"body","passage":"Rinse the filter.","score":1.6753939,"similarity":0.87579846,`+
			`"doc":{"title":"Pumps"},"revision":1}],"semantic":true}`)
	f.admin("POST", askPath, `{"text":"the axle","language":"none","filter":{"$id":"fans"}}`).want(t, 200,
		`{"hits":[{"id":"fans","field":"body","passage":"Oil the axle.\n\nDust it.","score":1.3074052,`+
			`"similarity":0.5928368,"revision":1}],"semantic":true}`)
	f.admin("POST", askPath, `{"text":"axle","filter":{"tenant":"c"}}`).want(t, 200, `{"hits":[],"semantic":true}`)
	f.admin("PUT", askPath, `{}`).contains(t, `"revision":1`)
	f.admin("GET", "/v1/metrics", "").contains(t, `kissvdb_embed_passages{collection="articles"} 4`)
	f.admin("POST", embedPath+"/retry", "").contains(t, `"passages":4`)

	f.admin("DELETE", embedPath, "").want(t, 200, `{"deleted":true}`)
	f.admin("DELETE", embedPath, "").want(t, 200, `{"deleted":false}`)
	f.admin("GET", embedPath, "").want(t, 404, "not_found")
	f.admin("POST", embedPath+"/retry", "").want(t, 404, "not_found")
	f.admin("POST", askPath, `{"text":"filter"}`).want(t, 404, "not_found")
	f.admin("GET", "/v1/doc/articles/pumps", "").contains(t, "Rinse")
	for _, list := range []string{"/v1/state", "/v1/vector"} {
		if a := f.admin("GET", list, ""); strings.Contains(a.body, access.ReservedPrefix) {
			t.Errorf("%s still has %s", list, a.body)
		}
	}
}

// TestAskByWordsAlone also checks that the language selects a stemmer.
func TestAskByWordsAlone(t *testing.T) {
	f := newEmbedFixture(t)
	f.provider.Fail(embeddingtest.Faults{Status: 500})
	f.admin("POST", askPath, `{"text":"rinsing"}`).want(t, 200, `{"hits":[],"semantic":false}`)
	a := f.admin("POST", askPath, `{"text":"rinsing","language":"english"}`)
	if !strings.Contains(a.body, "Rinse the filter.") || strings.Contains(a.body, "similarity") {
		t.Error(a.body)
	}
}

// ask returns the body of the response to a question.
func (f *embedFixture) ask(members string) string {
	f.t.Helper()
	a := f.admin("POST", askPath, "{"+members+"}")
	if a.status != http.StatusOK {
		f.t.Fatalf("%s: %d %s", members, a.status, a.body)
	}
	return a.body
}

func TestDefaultsOfAQuestion(t *testing.T) {
	f := newEmbedFixture(t)
	for options, isDefault := range map[string]bool{
		`"language":"english"`: true, `"language":null`: true, `"language":""`: true,
		`"language":"none"`: false, `"language":"german"`: false,
		`"text_weight":0.5`: true, `"text_weight":null`: true, `"text_weight":0.25`: false, `"text_weight":0`: false,
	} {
		const text = `"text":"rinsing the filters"`
		if got, plain := f.ask(text+","+options), f.ask(text); (got == plain) != isDefault {
			t.Errorf("with %s, the answer is %s, and without it %s", options, got, plain)
		}
	}

	f.provider.Fail(embeddingtest.Faults{Status: 500})
	for _, options := range []string{`"language":"none"`, `"text_weight":0`, `"text_weight":1`} {
		const text = `"text":"oiling the axle"`
		if got, plain := f.ask(text+","+options), f.ask(text); got != plain || !strings.Contains(got, "Oil the axle.") {
			t.Errorf("without a vector and with %s, the answer is %s, want %s", options, got, plain)
		}
	}
}

func TestDropNeedsNoProvider(t *testing.T) {
	t.Parallel()
	provider := httptest.NewServer(embeddingtest.New(4))
	defer provider.Close()
	f := newFixture(t, nil)
	former := embedding.Open(embedding.Config{URL: provider.URL, MaxDim: 4, Logger: slog.New(slog.DiscardHandler)}, f.node)
	defer former.Close()
	setting := embedding.Setting{Model: "m", Fields: []string{"body"}, PassageBytes: 100, MaxPassages: 1}
	if _, err := former.Set(t.Context(), "articles", setting); err != nil {
		t.Fatal(err)
	}
	testenv.Until(t, func() bool { return len(f.node.Vectors.Infos()) == 1 })
	former.Close()
	f.do("DELETE", embedPath, "", nil).want(t, 200, `{"deleted":true}`)
	f.do("GET", "/v1/vector", "", nil).contains(t, `"collections":[]`)
	f.do("DELETE", embedPath, "", nil).want(t, 404, "not_enabled")
}

func TestReadyRefersToMinOffset(t *testing.T) {
	f := newEmbedFixture(t)
	f.provider.Fail(embeddingtest.Faults{Status: 500})
	before := f.node.Offset()
	after := f.admin("PUT", "/v1/doc/articles/new", `{"title":"Valves"}`).header.Get("Kiss-Offset")
	session := headers{"X-API-Key": signingKey, "Kiss-Min-Offset": after}
	f.admin("GET", embedPath, "").contains(t, `"ready":false`)
	f.do("GET", embedPath, "", session).contains(t, `"ready":false`)
	f.do("GET", fmt.Sprint(embedPath, "?min_offset=", before), "", session).contains(t, `"ready":true`)
}

func TestEmbedRefusals(t *testing.T) {
	f := newEmbedFixture(t)
	for _, c := range []struct {
		method, path, body string
		status             int
		message            string
	}{
		{"PUT", embedPath, `{"fields":["a"]}`, 422, "model is missing"},
		{"PUT", embedPath, `{"model":"m"}`, 422, "fields is missing"},
		{"PUT", embedPath, `{"model":"m","fields":[]}`, 400, "fields"},
		{"PUT", embedPath, `{"model":"m","fields":["a","a"]}`, 400, "twice"},
		{"PUT", embedPath, `{"model":"m","fields":["$id"]}`, 400, "not the path"},
		{"PUT", embedPath, `{"model":"m","fields":["a"],"url":"x"}`, 400, "url"},
		{"PUT", embedPath, `{"model":"m","fields":["a"],"passage_bytes":0}`, 400, "passage_bytes"},
		{"PUT", embedPath, `{"model":"m","fields":["a"],"dimensions":0}`, 400, "dimensions"},
		{"PUT", embedPath, `{"model":"m","fields":["a"],"dimensions":5000}`, 400, "MAX_VECTOR_DIM"},
		{"PUT", "/v1/embed/" + reservedName, embedSetting, 400, "reserved"},
		{"DELETE", embedPath + "?id=pumps", "", 400, "id"},
		{"PUT", embedPath, `{"model":"m","fields":["a"],"title_field":"$id"}`, 400, "title_field"},
		{"POST", askPath, `{"text":"a","language":"klingon"}`, 400, "english"},
		{"POST", askPath, `{"text":"a","text_weight":-0.1}`, 400, "text_weight must be a number from 0 to 1"},
		{"POST", askPath, `{"text":"a","text_weight":1.1}`, 400, "text_weight must be a number from 0 to 1"},
		{"POST", askPath, `{"text":"a","text_weight":"0"}`, 400, "text_weight must be a number from 0 to 1"},
		{"POST", askPath, `{}`, 422, "text is missing"},
		{"POST", askPath, `{"text":" "}`, 400, "text is empty"},
		{"POST", askPath, `{"text":"` + strings.Repeat("a", 4097) + `"}`, 400, "4096"},
		{"POST", askPath, `{"text":"a","limit":0}`, 400, "limit"},
		{"POST", askPath, `{"text":"a","per_document":0}`, 400, "per_document"},
		{"POST", askPath, `{"text":"a","filter":{"$or":[{"tenant":"a"},{"year":1}]}}`, 400, "year"},
		{"POST", askPath, `{"text":"a","filter":{"$text":"a"}}`, 400, "$text"},
	} {
		if a := f.admin(c.method, c.path, c.body); a.status != c.status || !strings.Contains(a.body, c.message) {
			t.Errorf("%s %.80s: %d %s, want %d with %q", c.method, c.body, a.status, a.body, c.status, c.message)
		}
	}
	newFixture(t, nil).post(askPath, `{"text":"a"}`).want(t, 404, "not_enabled")
}

func TestEmbedReportsTheProvider(t *testing.T) {
	f := newEmbedFixture(t)
	for _, c := range []struct {
		faults  embeddingtest.Faults
		status  int
		message string
	}{
		{embeddingtest.Faults{Status: 404}, 400, "out of order"},
		{embeddingtest.Faults{Status: 404}, 400, "usually ends with /v1"},
		{embeddingtest.Faults{Status: 500}, 503, "out of order"},
		{embeddingtest.Faults{Key: "another"}, 400, "incorrect key: Bearer [EMBED_API_KEY]"},
		{embeddingtest.Faults{Status: 307, Header: http.Header{"Location": {"/v2/embeddings"}}}, 400, "307"},
		{embeddingtest.Faults{ZeroVector: true}, 503, "zero"},
		{embeddingtest.Faults{Body: "Please log in"}, 503, "Please log in"},
	} {
		f.provider.Fail(c.faults)
		before := f.provider.Requests()
		a := f.admin("PUT", "/v1/embed/other", embedSetting)
		if a.status != c.status || !strings.Contains(a.body, c.message) || f.provider.Requests() != before+1 {
			t.Errorf("%+v: %d %s after %d requests", c.faults, a.status, a.body, f.provider.Requests()-before)
		}
	}
	f.admin("GET", "/v1/embed/other", "").want(t, 404, "not_found")
}

func TestEmbedWithTokens(t *testing.T) {
	f := newEmbedFixture(t)
	reader := func(where string) headers {
		rule := access.Rule{Resource: "doc/articles", Allow: []string{"read"}, Where: []byte(where)}
		return authorizedBy(t, access.Claims{Rules: []access.Rule{rule}})
	}
	const question = `{"text":"rinse the filter"}`
	for _, where := range []string{`{"tenant":"b"}`, `{"$id":{"$lt":"g"}}`} {
		if a := f.do("POST", askPath, question, reader(where)); !strings.Contains(a.body, "fans") || strings.Contains(a.body, "pumps") {
			t.Errorf("%s: %s", where, a.body)
		}
		f.do("GET", embedPath, "", reader(where)).want(t, 403, "forbidden")
	}
	if a := f.do("POST", askPath, question, reader(`{"owner":"ann"}`)); a.status != 400 || !strings.Contains(a.body, "owner") {
		t.Errorf("a rule on another field: %d %s", a.status, a.body)
	}
	writer := authorizedBy(t, access.Claims{Write: []string{"doc/*", "state/*", "vector/*"}})
	f.do("GET", embedPath, "", writer).contains(t, `"ready":true`)
	f.do("PUT", embedPath, embedSetting, writer).want(t, 403, "forbidden")
	f.do("DELETE", embedPath, "", writer).want(t, 403, "forbidden")
	f.do("POST", embedPath+"/retry", "", writer).want(t, 403, "forbidden")
	for _, list := range []string{"/v1/state", "/v1/vector"} {
		if a := f.do("GET", list, "", writer); strings.Contains(a.body, access.ReservedPrefix) {
			t.Errorf("%s shows %s", list, a.body)
		}
	}
}

// TestQuestionsWaitWithoutASlot checks that the questions of a rate-limited token wait for the provider together, and
// that the token does not pay for the wait.
func TestQuestionsWaitWithoutASlot(t *testing.T) {
	f := newEmbedFixture(t)
	claims := access.Claims{Read: []string{"doc/articles"}, Rate: access.Rate{Requests: 50}}
	claims.Subject = "ann"
	limited := authorizedBy(t, claims)
	f.provider.Fail(embeddingtest.Faults{Hang: true})
	defer f.provider.Fail(embeddingtest.Faults{})
	var asking sync.WaitGroup
	for range 20 {
		asking.Go(func() {
			f.do("POST", askPath, `{"text":"rinse"}`, limited).contains(t, `"revision":1}],"semantic":false}`)
		})
	}
	asking.Wait()
}
