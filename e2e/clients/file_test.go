package clients_test

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// The table has no unique key, so that an upload that took effect twice leaves two rows.
const fileSchema = `CREATE TABLE files (id TEXT, body BLOB);
	CREATE TABLE kissvdb_statements (set_name, name, sql);
	INSERT INTO kissvdb_statements VALUES
		('app', 'add', 'INSERT INTO files VALUES (:id, :body)'),
		('app', 'get', 'SELECT body FROM files WHERE id = :id'),
		('public', 'get', 'SELECT body FROM files WHERE id = :id')`

// withFiles runs a test with each driver, on a new cluster that has fileSchema.
func withFiles(t *testing.T, nodes int, test func(*testing.T, *suite)) {
	t.Parallel()
	for _, d := range sampledDrivers() {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			s := &suite{t: t, nodes: startGateways(t, nodes, withVisitors(100), withLargeBodies), saved: object{}}
			s.start(d)
			must(t, s.request(new(runScript(t, fileSchema))))
			s.nodes.fault(t, "apply", "")
			must(t, s.call(&step{Call: "open", Args: object{"token": annsToken()}}))
			test(t, s)
		})
	}
}

func withLargeBodies(cfg *api.Config) { cfg.MaxBodyBytes = 16 << 20 }

func annsToken() object { return object{"sub": "ann", "sql": object{"set": "app"}} }

// A sample is a file that repeats a random pattern.
type sample struct {
	id      string
	pattern []byte
	repeat  int
}

// newSample returns a file of about the given size. The pattern's length is a prime, so that it does not line up with buffers.
func newSample(id string, size int) sample {
	pattern := make([]byte, 251)
	for i := range pattern {
		pattern[i] = byte(rand.Uint32())
	}
	return sample{id, pattern, size / len(pattern)}
}

func (f sample) data() []byte { return bytes.Repeat(f.pattern, f.repeat) }

func (f sample) upload() *step {
	args := object{"name": "add", "hex": hex.EncodeToString(f.pattern), "repeat": f.repeat, "params": object{"id": f.id}}
	return &step{Call: "upload", Args: args, Want: object{"rows_affected": 1.0}}
}

// download returns a step that expects the file. It fails if the file is stored twice.
func (f sample) download() *step {
	return &step{Call: "download", Args: object{"name": "get", "params": object{"id": f.id}}, Want: object{"sha256": digest(f.data())}}
}

// interceptFiles passes the nth transfer from now on to the nth interceptor, and later ones to the last interceptor.
func (f *gateways) interceptFiles(interceptors ...interceptor) {
	var count atomic.Int64
	f.locked(func() {
		f.intercept = func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
			if !strings.HasPrefix(r.URL.Path, "/v1/file/") {
				gateway.ServeHTTP(w, r)
				return
			}
			interceptors[min(int(count.Add(1)), len(interceptors))-1](w, r, gateway)
		}
	})
}

func passOn(w http.ResponseWriter, r *http.Request, gateway http.Handler) { gateway.ServeHTTP(w, r) }

func loseResponse(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
	gateway.ServeHTTP(httptest.NewRecorder(), r)
	w.WriteHeader(http.StatusBadGateway)
}

// lackRoute makes a node respond like a node of version 0.9.0.
func lackRoute(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
	r.URL.Path = "/v1/unknown"
	gateway.ServeHTTP(w, r)
}

// ignoreBody responds without reading the request's body, as a node does if it refuses the credential.
func ignoreBody(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
	empty := r.Clone(r.Context())
	empty.Body, empty.ContentLength = http.NoBody, 0
	_, _ = w.Write(copyHeader(w, empty, gateway))
}

// copyHeader sends the header of the node's response, and returns its body.
func copyHeader(w http.ResponseWriter, r *http.Request, gateway http.Handler) []byte {
	res := httptest.NewRecorder()
	gateway.ServeHTTP(res, r)
	maps.Copy(w.Header(), res.Header())
	w.WriteHeader(res.Code)
	return res.Body.Bytes()
}

// breakOff returns an interceptor that sends all but the last byte of a response, with the given Connection header.
func breakOff(connection string) interceptor {
	return func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
		w.Header().Set("Connection", connection)
		body := copyHeader(w, r, gateway)
		_, _ = w.Write(body[:len(body)-1]) // The server closes the connection, because Content-Length is not reached.
	}
}

// TestFilesAfterFaults checks what each client makes of broken and refused transfers.
func TestFilesAfterFaults(t *testing.T) {
	withFiles(t, 1, func(t *testing.T, s *suite) {
		photo := newSample("photo", 1_500_000)
		s.nodes.interceptFiles(loseResponse, passOn)
		must(t, s.call(photo.upload()))
		s.nodes.interceptFiles(breakOff("keep-alive"), breakOff("close"), passOn)
		must(t, s.call(photo.download()))

		must(t, s.call(&step{Call: "open", Args: object{"key": ""}}))
		must(t, s.call(photo.download()))

		listed := object{"sub": "ann", "sql": object{"statements": object{"add": "INSERT INTO files VALUES (:id, :body)"}}}
		renamed := func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
			r.URL.RawQuery = "" // The node refuses the call, as it does if the text has come to need another parameter.
			r.Header.Del("Idempotency-Key")
			gateway.ServeHTTP(w, r)
		}
		note := newSample("note", 1000)
		for _, tt := range []struct {
			name     string
			open     object
			call     *step
			attempts []interceptor
			want     string
		}{
			{"a download never completes", object{"token": annsToken(), "retry_ms": 500}, photo.download(), []interceptor{breakOff("close")}, "unreachable"},
			{"a download meets an old node", object{"token": annsToken()}, photo.download(), []interceptor{lackRoute}, "method_not_allowed"},
			{"an upload meets an old node", object{"token": annsToken()}, note.upload(), []interceptor{lackRoute}, "method_not_allowed"},
			{"a retry meets an old node", object{"token": listed}, note.upload(), []interceptor{loseResponse, lackRoute}, "unknown_outcome"},
			{"a retry meets another text", object{"token": annsToken()}, note.upload(), []interceptor{loseResponse, renamed}, "unknown_outcome"},
			{"a visitor uploads to an old node", object{"key": ""}, note.upload(), []interceptor{lackRoute}, "unauthorized"},
			{"a visitor uploads", object{"key": ""}, newSample("", 7_000_000).upload(), []interceptor{ignoreBody}, "unauthorized"},
		} {
			must(t, s.call(&step{Call: "open", Args: tt.open}))
			s.nodes.interceptFiles(tt.attempts...)
			if got := s.errorCode(*tt.call); got != tt.want {
				t.Errorf("%s: got %q, want %s", tt.name, got, tt.want)
			}
		}
	})
}

// upgradeOnly makes all nodes lack the routes for files, except for the given one. That node is unreachable until the
// others have received the given number of requests for files.
func (f *gateways) upgradeOnly(upgraded *gateway, downFor int64) {
	var lacked atomic.Int64
	f.locked(func() {
		f.intercept = func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
			switch {
			case r.Host == upgraded.address && lacked.Load() < downFor:
				panic(http.ErrAbortHandler)
			case r.Host != upgraded.address && strings.HasPrefix(r.URL.Path, "/v1/file/"):
				lacked.Add(1)
				lackRoute(w, r, gateway)
			default:
				gateway.ServeHTTP(w, r)
			}
		}
	})
}

// TestFilesDuringUpgrade checks that a client finds the only node that has the routes for files.
func TestFilesDuringUpgrade(t *testing.T) {
	withFiles(t, 3, func(t *testing.T, s *suite) {
		missing := &step{Call: "download", Args: object{"name": "get", "params": object{"id": "none"}}, Error: "not_found"}
		for _, upgraded := range s.nodes.all {
			s.nodes.upgradeOnly(upgraded, 0)
			note := newSample(upgraded.address, 1000)
			for _, call := range []*step{
				{Call: "open", Args: object{"token": annsToken()}}, note.upload(), note.download(), missing,
				{Call: "open", Args: object{"key": ""}}, note.download(), missing,
			} {
				must(t, s.call(call))
			}
		}

		// The upgraded node is down during the first search, which probes the nodes before its second request.
		restart := func() { s.nodes.upgradeOnly(s.nodes.all[0], 3) }
		user, visitor := &step{Call: "open", Args: object{"token": annsToken()}}, &step{Call: "open", Args: object{"key": ""}}
		note := newSample("late", 1000)
		must(t, s.call(user))
		restart()
		must(t, s.call(note.upload()))
		must(t, s.call(note.download()))
		must(t, s.call(visitor))
		restart()
		must(t, s.call(note.download()))

		// The refusal of an upgraded node is final, although that node is the only one to give it.
		s.nodes.upgradeOnly(s.nodes.all[0], 0)
		must(t, s.call(&step{Call: "download", Args: object{"name": "private"}, Error: "unauthorized", Message: "no public query"}))

		s.nodes.interceptFiles(lackRoute)
		for _, open := range []*step{user, visitor} {
			must(t, s.call(open))
			must(t, s.call(&step{Call: "download", Args: missing.Args, Error: "method_not_allowed", Message: "upgrade the nodes"}))
		}
	})
}

// TestLargestFiles transfers a file that fills a row of 8 MiB, and one that exceeds it.
func TestLargestFiles(t *testing.T) {
	withFiles(t, 1, func(t *testing.T, s *suite) {
		largest := newSample("a", 8<<20-16)
		must(t, s.call(largest.upload()))
		must(t, s.call(largest.download()))
		excessive := newSample("b", 8<<20+1000).upload()
		must(t, s.call(&step{Call: "upload", Args: excessive.Args, Error: "sqlite_error", Message: "too big"}))
	})
}

// TestDownloadsSeeUploads checks that a download makes its node catch up with the client's upload.
func TestDownloadsSeeUploads(t *testing.T) {
	withFiles(t, 1, func(t *testing.T, s *suite) {
		var written, required atomic.Pointer[string]
		s.nodes.interceptFiles(func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
			body := copyHeader(w, r, gateway)
			written.Store(new(w.Header().Get("Kiss-Offset")))
			_, _ = w.Write(body)
		}, func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
			required.Store(new(cmp.Or(r.Header.Get("Kiss-Min-Offset"), r.URL.Query().Get("min_offset"))))
			gateway.ServeHTTP(w, r)
		})
		note := newSample("note", 1000)
		must(t, s.call(note.upload()))
		must(t, s.call(note.download()))
		if got, want := *required.Load(), *written.Load(); got != want || got == "" {
			t.Errorf("the download requires offset %q, but the upload has offset %q", got, want)
		}
	})
}

// TestUploadsSurviveKills kills the leader during uploads: before their bodies arrive, and after they have taken effect.
func TestUploadsSurviveKills(t *testing.T) {
	testenv.Long(t)
	withFiles(t, 3, func(t *testing.T, s *suite) {
		var files []sample
		for _, takesEffect := range []bool{false, true} {
			var calls, results []any
			for range 4 {
				f := newSample(fmt.Sprint(len(files)), 1_000_000)
				files = append(files, f)
				calls = append(calls, object{"call": "upload", "args": f.upload().Args})
				results = append(results, object{"result": f.upload().Want})
			}
			arrived, killed, done := make(chan struct{}), make(chan struct{}), make(chan error, 1)
			var heldID atomic.Value
			s.nodes.interceptFiles(passOn, func(_ http.ResponseWriter, r *http.Request, gateway http.Handler) {
				heldID.Store(r.URL.Query().Get("id"))
				if takesEffect {
					gateway.ServeHTTP(httptest.NewRecorder(), r)
				}
				close(arrived)
				<-killed
				panic(http.ErrAbortHandler)
			}, func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
				// A client may leave a slow node and repeat the held upload, which must not succeed before the kill either.
				if heldID.Load() == r.URL.Query().Get("id") {
					<-killed
				}
				gateway.ServeHTTP(w, r)
			})
			go func() { done <- s.call(&step{Call: "together", Args: object{"calls": calls}, Want: results}) }()
			select {
			case <-arrived:
			case err := <-done:
				t.Fatalf("the uploads have ended early: %v", err)
			}
			s.nodes.fault(t, "kill", "leader")
			close(killed)
			must(t, <-done)
			for _, f := range files {
				must(t, s.call(f.download()))
			}
			s.nodes.fault(t, "restart", "")
		}
		for _, m := range s.nodes.cluster.Members() {
			node := open(t, client.Config{APIKey: casesKey}, m.URL).At(m.URL).Linearizable()
			for _, f := range files {
				rows, err := node.Query(t.Context(), "SELECT body = ? equal FROM files WHERE id = ?", f.data(), f.id)
				must(t, err)
				if got := fmt.Sprintf("%s", rows.Rows); got != `[{"equal":1}]` {
					t.Errorf("%s, file %s: %s", m.ID, f.id, got)
				}
			}
		}
	})
}

// A slowLink takes about three seconds for a file. Meanwhile, it has no room for other requests to the same node.
type slowLink struct {
	full      atomic.Pointer[string] // the host to which a file is moving
	transfers atomic.Int64
	movedAt   atomic.Pointer[time.Time]
	stalled   atomic.Bool // whether the machine has kept the link silent for so long that a client may give up on it
}

// maxSilence is less than the time after which the clients probe a silent node.
const maxSilence = 400 * time.Millisecond

// moved records that the link is working, or that the call has begun or ended.
func (l *slowLink) moved() {
	if last := l.movedAt.Swap(new(time.Now())); last != nil && time.Since(*last) > maxSilence {
		l.stalled.Store(true)
	}
}

// overSlowLink requires that a call over a new link succeeds. It is repeated only if the link has stalled, because
// a client rightly leaves a node that is silent and does not answer its probe.
func overSlowLink(t *testing.T, call func(*slowLink) error) {
	t.Helper()
	for repetitions := 0; ; repetitions++ {
		var link slowLink
		link.moved()
		err := call(&link)
		link.moved()
		if err == nil || !link.stalled.Load() || repetitions == 4 {
			must(t, err)
			return
		}
		t.Logf("the link has stalled: %v", err)
	}
}

func (l *slowLink) intercept(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
	if !strings.HasPrefix(r.URL.Path, "/v1/file/") {
		if host := l.full.Load(); host != nil && *host == r.Host {
			<-r.Context().Done()
			return
		}
		gateway.ServeHTTP(w, r)
		return
	}
	l.transfers.Add(1)
	if r.Method == http.MethodGet {
		body := copyHeader(w, r, gateway)
		l.carry(w, bytes.NewReader(body), r.Host, int64(len(body)))
		return
	}
	var body bytes.Buffer
	l.carry(&body, r.Body, r.Host, r.ContentLength)
	r.Body = io.NopCloser(&body)
	gateway.ServeHTTP(w, r)
}

func (l *slowLink) carry(to io.Writer, from io.Reader, host string, size int64) {
	l.full.Store(&host)
	defer l.full.Store(nil)
	// The link catches up after a delay. Clients allow only five seconds for what their buffers have taken.
	for due := time.Now(); ; due = due.Add(30 * time.Millisecond) {
		<-time.After(time.Until(due))
		l.moved()
		if _, err := io.CopyN(to, from, size/100); err != nil {
			return
		}
	}
}

// TestSlowTransfers moves a file for longer than the retry period, while the probes of its node get no response.
func TestSlowTransfers(t *testing.T) {
	testenv.Long(t)
	withFiles(t, 3, func(t *testing.T, s *suite) {
		must(t, s.call(&step{Call: "open", Args: object{"token": annsToken(), "retry_ms": 2000}}))
		inOneAttempt := func(link *slowLink, call *step) error {
			s.nodes.locked(func() { s.nodes.intercept = link.intercept })
			err := s.call(call)
			if n := link.transfers.Load(); err == nil && n != 1 {
				return fmt.Errorf("the %s took %d attempts", call.Call, n)
			}
			return err
		}
		var photo sample
		overSlowLink(t, func(link *slowLink) error {
			photo = newSample(photo.id+"p", 1_500_000) // A repetition needs another id.
			return inOneAttempt(link, photo.upload())
		})
		overSlowLink(t, func(link *slowLink) error { return inOneAttempt(link, photo.download()) })

		// The time of a slow attempt does not count toward the retry period.
		overSlowLink(t, func(link *slowLink) error {
			s.nodes.interceptFiles(func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
				body := copyHeader(w, r, gateway)
				link.carry(w, bytes.NewReader(body[1:]), r.Host, int64(len(body)))
			}, passOn)
			return s.call(photo.download())
		})

		// The bytes arrive in bursts that are further apart than the retry period.
		must(t, s.call(&step{Call: "open", Args: object{"token": annsToken(), "retry_ms": 1000}}))
		overSlowLink(t, func(link *slowLink) error {
			s.nodes.interceptFiles(func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
				body := copyHeader(w, r, gateway)
				_, _ = w.Write(body[:len(body)/2])
				ticks := time.Tick(100 * time.Millisecond)
				for first := time.Now(); time.Since(first) < 1500*time.Millisecond; <-ticks {
					link.moved() // This pause is deliberate.
				}
				_, _ = w.Write(body[len(body)/2:])
			})
			return s.call(photo.download())
		})
	})
}

// TestStalledTransfers freezes a node in the middle of a transfer.
func TestStalledTransfers(t *testing.T) {
	testenv.Long(t)
	withFiles(t, 3, func(t *testing.T, s *suite) {
		photo := newSample("photo", 1_500_000)
		for _, call := range []*step{photo.upload(), photo.download()} {
			var frozen atomic.Pointer[string]
			thawed := make(chan struct{})
			s.nodes.locked(func() {
				s.nodes.intercept = func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
					isFirst := strings.HasPrefix(r.URL.Path, "/v1/file/") && frozen.CompareAndSwap(nil, &r.Host)
					if isFirst && r.Method == http.MethodGet {
						_, _ = w.Write(copyHeader(w, r, gateway)[:100_000])
					}
					if host := frozen.Load(); host != nil && *host == r.Host {
						<-thawed
						panic(http.ErrAbortHandler)
					}
					gateway.ServeHTTP(w, r)
				}
			})
			err := s.call(call)
			close(thawed)
			must(t, err)
		}
	})
}
