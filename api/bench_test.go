package api

import (
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/node"
)

// discard is a writer that costs next to nothing, so that only the handlers
// are measured.
type discard struct{ header http.Header }

func (d *discard) Header() http.Header             { return d.header }
func (d *discard) Write(b []byte) (int, error)     { return len(b), nil }
func (d *discard) WriteHeader(int)                 {}
func (d *discard) SetReadDeadline(time.Time) error { return nil }

var benchBody = `{"value":{"d":"` + strings.Repeat("x", 256) + `"}}`

// BenchmarkBareGet measures the chi router alone, with a response of the same size as in BenchmarkGet, for
// which it is the baseline.
func BenchmarkBareGet(b *testing.B) {
	mux := chi.NewRouter()
	answer := []byte(`{"key":"key-00000001",` + benchBody[1:])
	mux.Get("/v1/state/{key}", func(w http.ResponseWriter, r *http.Request) {
		if chi.URLParam(r, "key") == "" {
			return
		}
		w.Header().Set("Content-Type", "application/json")
		if _, err := w.Write(answer); err != nil {
			b.Error(err)
		}
	})
	benchGet(b, mux)
}

func BenchmarkGet(b *testing.B) {
	f := newFixture(b, nil)
	f.put("/v1/state/key-00000001", benchBody)
	benchGet(b, f.server)
}

// BenchmarkGetWith measures a GET that is authenticated with the API key or with a token.
func BenchmarkGetWith(b *testing.B) {
	f := newFixture(b, func(c *Config) { c.APIKey = signingKey })
	f.do("PUT", "/v1/state/key-00000001", benchBody, headers{"X-API-Key": signingKey})
	for name, credential := range map[string]string{"key": "Bearer " + signingKey, "token": token(b, []string{"state/key-*"}, nil, time.Hour)} {
		b.Run(name, func(b *testing.B) { benchGet(b, f.server, "Authorization", credential) })
	}
}

func benchGet(b *testing.B, h http.Handler, header ...string) {
	r, err := http.NewRequest("GET", "/v1/state/key-00000001", nil)
	if err != nil {
		b.Fatal(err)
	}
	if header != nil {
		r.Header.Set(header[0], header[1])
	}
	b.ReportAllocs()
	for b.Loop() {
		h.ServeHTTP(&discard{http.Header{}}, r)
	}
}

// BenchmarkPut measures a PUT, including the write to the in-memory log of a single node.
func BenchmarkPut(b *testing.B) {
	benchSend(b, newFixture(b, nil).server, "PUT", "/v1/state/key-00000001", benchBody)
}

// BenchmarkPutNamed is BenchmarkPut with an Idempotency-Key that is new each
// time.
func BenchmarkPutNamed(b *testing.B) {
	s, n := newFixture(b, nil).server, 0
	benchSend(b, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n++
		r.Header["Idempotency-Key"] = []string{"0198c0de-0000-4000-8000-" + strconv.Itoa(1e11+n)}
		s.ServeHTTP(w, r)
	}), "PUT", "/v1/state/key-00000001", benchBody)
}

// BenchmarkUpsertPoint measures a vector upsert, including the write to the in-memory log of a single node.
func BenchmarkUpsertPoint(b *testing.B) {
	f := newFixture(b, nil)
	f.post("/v1/vector/docs", `{"dim":384,"metric":"cosine"}`)
	benchSend(b, f.server, "POST", "/v1/vector/docs/upsert", string(vectorBody(384, 1, shortest)))
}

// BenchmarkSearch measures the API's overhead for a vector search. The collection has only one point, so
// the search itself takes almost no time.
func BenchmarkSearch(b *testing.B) {
	f := newFixture(b, nil)
	f.post("/v1/vector/docs", `{"dim":384,"metric":"cosine"}`)
	point := string(vectorBody(384, 1, shortest))
	f.post("/v1/vector/docs/add", point)
	benchSend(b, f.server, "POST", "/v1/vector/docs/search", strings.Replace(point, `"id":`, `"k":10,"id":`, 1))
}

// BenchmarkSelect measures selecting a row by its primary key from a database file.
func BenchmarkSelect(b *testing.B) {
	n := openNodeWith(b, node.Config{SQL: sqlite.Config{Open: true, Path: filepath.Join(b.TempDir(), "bench.db")}})
	f := newFixtureOn(b, n, nil)
	f.post(execPath, `{"sql":"CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)"}`)
	f.post(execPath, `{"sql":"WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 10000) INSERT INTO t SELECT i, hex(zeroblob(128)) FROM c"}`)
	benchSend(b, f.server, "POST", queryPath, `{"sql":"SELECT id, v FROM t WHERE id = ?","params":[5000]}`)
}

func benchSend(b *testing.B, h http.Handler, method, path, text string) {
	body := strings.NewReader(text)
	r, err := http.NewRequest(method, path, io.NopCloser(body))
	if err != nil {
		b.Fatal(err)
	}
	r.ContentLength = body.Size()
	r.Header.Set("Content-Type", "application/json")
	b.ReportAllocs()
	for b.Loop() {
		body.Reset(text)
		h.ServeHTTP(&discard{http.Header{}}, r)
	}
}

func BenchmarkDecodePut(b *testing.B) {
	body := []byte(`{"value":"` + strings.Repeat("x", 256) + `"}`)
	names := nameChecker{route: put("/", nil, takes(wire.ShapeOf[putBody]()))}
	b.ReportAllocs()
	for b.Loop() {
		parsed, err := names.checkBody(body)
		if err != nil {
			b.Fatal(err)
		}
		if err := wire.DecodeObject(parsed, "the body", new(putBody)); err != nil {
			b.Fatal(err)
		}
	}
}
