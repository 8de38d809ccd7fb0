package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

var errStopped = errors.New("the process has ended")

// crashingStore simulates a crash at a given call: later calls have no effect.
type crashingStore struct {
	store
	left  *atomic.Int64 // calls until the crash
	after bool          // whether the call that crashes still takes effect
}

func (s crashingStore) call(do func() error) error {
	left := s.left.Add(-1)
	if left < 0 && (left < -1 || !s.after) {
		return errStopped
	}
	err := do()
	if left < 0 {
		return errStopped
	}
	return err
}

func (s crashingStore) get(ctx context.Context, name string, buf []byte) (data []byte, err error) {
	err = s.call(func() (err error) { data, err = s.store.get(ctx, name, buf); return err })
	return data, err
}

func (s crashingStore) put(ctx context.Context, name string, data []byte) error {
	return s.call(func() error { return s.store.put(ctx, name, data) })
}

func (s crashingStore) batch() (putFunc, func() error) {
	put, end := s.store.batch()
	return func(ctx context.Context, name string, data []byte) error {
		return s.call(func() error { return put(ctx, name, data) })
	}, func() error { return s.call(end) }
}

func (s crashingStore) list(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	return s.call(func() error { return s.store.list(ctx, prefix, fn) })
}

func (s crashingStore) remove(ctx context.Context, name string) error {
	return s.call(func() error { return s.store.remove(ctx, name) })
}

// TestCrashAtEveryStep crashes at each step of a backup and of a prune: all other backups stay
// intact, and the next attempt succeeds.
func TestCrashAtEveryStep(t *testing.T) {
	t.Parallel()
	base := noiseOf(1, 3*minChunk)
	sizes, _ := cutAll(t, base)
	base = base[:sizes[0]+sizes[1]]
	// version returns the content of backup number n, which has three chunks. Any two versions have a similar
	// first chunk, an identical second chunk and a different last chunk.
	version := func(n int) []byte {
		changed := bytes.Clone(base)
		copy(changed[100000*n:], noise(100))
		return append(changed, noise(1000)...)
	}
	one, two, three := version(1), version(2), version(3)
	stored := t.TempDir()
	add(t, Target{Name: stored}, backup(1, one))
	add(t, Target{Name: stored}, backup(2, two))
	for _, op := range []struct {
		name string
		mode lockMode
		do   func(ctx context.Context, r *Repository) error
		want [][]byte // the contents of the backups after the operation
	}{
		{"backup", lockNone, func(ctx context.Context, r *Repository) error {
			_, err := addTo(ctx, r, backup(3, three))
			return err
		}, [][]byte{one, two, three}},
		{"prune", lockRemove, func(ctx context.Context, r *Repository) error {
			_, _, err := r.prune(ctx, Retention{Newest: 1})
			return err
		}, [][]byte{two}},
	} {
		for _, after := range []bool{false, true} {
			if testing.Short() && !after {
				continue
			}
			t.Run(op.name+map[bool]string{false: " before a step", true: " after a step"}[after], func(t *testing.T) {
				for steps := int64(0); ; steps++ {
					to := Target{Name: filepath.Join(t.TempDir(), strconv.FormatInt(steps, 10))}
					if err := os.CopyFS(to.Name, os.DirFS(stored)); err != nil {
						t.Fatal(err)
					}
					r, err := open(t.Context(), to, op.mode)
					if err != nil {
						t.Fatal(err)
					}
					whole := r.objects
					left := &atomic.Int64{}
					left.Store(steps)
					r.objects = crashingStore{whole, left, after}
					ended := op.do(t.Context(), r)
					r.objects = whole
					if err := r.Verify(t.Context()); err != nil {
						t.Fatalf("ended at step %d: %v", steps, err)
					}
					if err := op.do(t.Context(), r); err != nil {
						t.Fatalf("ended at step %d, the next try: %v", steps, err)
					}
					r.Close()
					if got := contents(t, to); !equal(got, op.want) {
						t.Fatalf("ended at step %d: %d backups, or other content", steps, len(got))
					}
					if ended == nil {
						return
					}
					if !errors.Is(ended, errStopped) || steps > 100 {
						t.Fatalf("step %d: %v", steps, ended)
					}
				}
			})
		}
	}
}

func equal(a, b [][]byte) bool {
	return slices.EqualFunc(a, b, bytes.Equal)
}

// TestBadService stores backups through a proxy that injects a fault into every third request.
// The stored backups are complete.
func TestBadService(t *testing.T) {
	t.Parallel()
	// The subtests use goroutines, because t.Parallel would limit how many of them can wait concurrently.
	var all sync.WaitGroup
	defer all.Wait()
	for name, fault := range map[string]serviceFault{
		"answers errors": func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
			w.WriteHeader(http.StatusServiceUnavailable)
		},
		"breaks off before an answer": func(http.ResponseWriter, *http.Request, http.Handler) {
			panic(http.ErrAbortHandler)
		},
		"loses the answer": func(_ http.ResponseWriter, r *http.Request, next http.Handler) {
			next.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		},
		"cuts uploads short": func(_ http.ResponseWriter, r *http.Request, next http.Handler) {
			r.Body = io.NopCloser(io.LimitReader(r.Body, r.ContentLength/2))
			next.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		},
		"never answers": func(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
			_, _ = io.Copy(io.Discard, r.Body) // the server detects a disconnect only after the body is read
			<-r.Context().Done()
		},
		"stalls within an answer": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			next.ServeHTTP(&stalling{ResponseWriter: w}, r)
			<-r.Context().Done()
		},
		"cuts downloads short": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			answer := httptest.NewRecorder()
			next.ServeHTTP(answer, r)
			for name, values := range answer.Header() {
				w.Header()[name] = values
			}
			w.Header().Set("Content-Length", strconv.Itoa(answer.Body.Len()))
			w.WriteHeader(answer.Code)
			_, _ = w.Write(answer.Body.Bytes()[:answer.Body.Len()/2])
			panic(http.ErrAbortHandler)
		},
	} {
		all.Go(func() { t.Run(name, func(t *testing.T) { testBadService(t, fault) }) })
	}
}

// serviceFault is an HTTP handler that injects a fault. It may forward the request to next, the working S3
// service.
type serviceFault func(w http.ResponseWriter, r *http.Request, next http.Handler)

func testBadService(t *testing.T, fault serviceFault) {
	backend := s3mem.New()
	if err := backend.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	service := httptest.NewServer(gofakes3.New(backend).Server())
	defer service.Close()
	address, err := url.Parse(service.URL)
	if err != nil {
		t.Fatal(err)
	}
	next := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(address)
		r.Out.Host = r.In.Host // The Host header is part of the signature.
	}, ErrorLog: log.New(io.Discard, "", 0)}
	var requests atomic.Int64
	var failed sync.Map // requests that have failed once, so that their retries succeed
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1)%3 == 0 {
			if _, again := failed.LoadOrStore(r.Method+r.URL.String(), true); !again {
				fault(w, r, next)
				return
			}
		}
		next.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	through, direct := Target{Name: "s3://backups", Endpoint: proxy.URL, stall: time.Second / 2}, Target{Name: "s3://backups", Endpoint: service.URL}
	want := [][]byte{noise(2 << 20), noise(1000)}
	for i, content := range want {
		for try := 0; ; try++ {
			err := tryAdd(t.Context(), through, backup(uint64(i+1), content))
			if err == nil {
				break
			}
			if try == 5 {
				t.Fatal(err)
			}
		}
	}
	if got := contents(t, direct); !equal(got, want) {
		t.Errorf("%d backups, or other content", len(got))
	}
	if got := contents(t, through); !equal(got, want) {
		t.Errorf("read through the proxy: %d backups, or other content", len(got))
	}
}

// stalling sends only the first byte of a response body.
type stalling struct {
	http.ResponseWriter
	sent bool
}

func (s *stalling) Write(b []byte) (int, error) {
	if !s.sent && len(b) > 0 {
		s.sent = true
		_, _ = s.ResponseWriter.Write(b[:1])
		_ = http.NewResponseController(s.ResponseWriter).Flush()
	}
	return len(b), nil
}

func tryAdd(ctx context.Context, to Target, b *Backup) error {
	r, err := Create(ctx, to)
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = addTo(ctx, r, b)
	return err
}
