package archive

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/minio/minio-go/v7"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestMain replaces this machine's AWS credentials, and points each default address of the credential chain
// at a closed port. It also shortens the pause before retries.
func TestMain(m *testing.M) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			os.Unsetenv(name)
		}
	}
	os.Setenv("AWS_ACCESS_KEY_ID", "key")
	os.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	os.Setenv("AWS_REGION", "us-east-1")
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	os.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://127.0.0.1:1")
	os.Setenv("AWS_ENDPOINT_URL_STS", "http://127.0.0.1:1")
	os.Setenv("AWS_CONFIG_FILE", os.DevNull)
	os.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	minio.DefaultRetryUnit = time.Millisecond
	testenv.Main(m, 2)
}

// proxiedTarget returns a target in an S3 service whose requests pass through front.
func proxiedTarget(t *testing.T, front func(w http.ResponseWriter, r *http.Request, service http.Handler)) Target {
	backend := s3mem.New()
	if err := backend.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	service := gofakes3.New(backend).Server()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { front(w, r, service) }))
	server.Config.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		// With a small buffer, a handler that reads slowly also slows down the sender.
		conn.(*net.TCPConn).SetReadBuffer(64 << 10)
		return ctx
	}
	server.Start()
	t.Cleanup(server.Close)
	return Target{Name: "s3://backups/kissvdb", Endpoint: server.URL}
}

func unchanged(w http.ResponseWriter, r *http.Request, service http.Handler) { service.ServeHTTP(w, r) }

func bucketOf(t *testing.T, to Target) *bucket {
	t.Helper()
	b, err := to.bucket()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func roundTrip(t *testing.T, to Target) {
	t.Helper()
	content := noise(1000)
	add(t, to, backup(1, content))
	if got := contents(t, to); !equal(got, [][]byte{content}) {
		t.Errorf("%d backups, or other content", len(got))
	}
}

func TestUploadsHaveAChecksum(t *testing.T) {
	t.Parallel()
	roundTrip(t, proxiedTarget(t, func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		body, _ := io.ReadAll(r.Body)
		sum := md5.Sum(body)
		if got := r.Header.Get("Content-MD5"); r.Method == http.MethodPut && got != base64.StdEncoding.EncodeToString(sum[:]) {
			t.Errorf("%s has the checksum %q", r.URL, got)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		service.ServeHTTP(w, r)
	}))
}

var authorization = regexp.MustCompile(`Credential=([^/]*)/([^,]*), ?SignedHeaders=([^,]*), ?Signature=(.*)`)

// signedWith reports whether r has a valid AWS Signature Version 4 for secret.
func signedWith(r *http.Request, secret string) bool {
	part := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	if part == nil {
		return false
	}
	scope, signed, signature := part[2], part[3], part[4]
	canonical := r.Method + "\n" + r.URL.EscapedPath() + "\n" + strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20") + "\n"
	header := r.Header.Clone()
	header.Set("Host", r.Host)
	for name := range strings.SplitSeq(signed, ";") {
		canonical += name + ":" + header.Get(name) + "\n"
	}
	canonical += "\n" + signed + "\n" + header.Get("X-Amz-Content-Sha256")
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", header.Get("X-Amz-Date"), scope, sha256.Sum256([]byte(canonical)))
	key := []byte("AWS4" + secret)
	for _, step := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(step))
		key = mac.Sum(nil)
	}
	return fmt.Sprintf("%x", key) == signature
}

func TestEndpointWithPath(t *testing.T) {
	for _, c := range []struct{ path, served, region string }{
		{"/storage/v1/s3", "/storage/v1/s3", ""},
		{"/s3/", "/s3", "eu-south-2"},
		{"/", "", ""},
		{"/backups", "", ""}, // the URL of the bucket
	} {
		t.Run(c.path, func(t *testing.T) {
			t.Setenv("AWS_REGION", c.region)
			to := proxiedTarget(t, func(w http.ResponseWriter, r *http.Request, service http.Handler) {
				if !signedWith(r, "secret") || !strings.Contains(r.Header.Get("Authorization"), c.region+"/s3/") || strings.Contains(r.URL.Path, "/backups/backups") {
					t.Errorf("%s %s has %q", r.Method, r.URL, r.Header.Get("Authorization"))
				}
				http.StripPrefix(c.served, service).ServeHTTP(w, r)
			})
			to.Name, to.Endpoint = to.Name+"/a b=ñ", to.Endpoint+c.path
			roundTrip(t, to)
		})
	}
}

func TestFolderMarkers(t *testing.T) {
	t.Parallel()
	to := proxiedTarget(t, func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		if !r.URL.Query().Has("list-type") {
			service.ServeHTTP(w, r)
			return
		}
		// Inject the folder markers into the listing, because the fake service drops the trailing slash of
		// an uploaded key.
		list := httptest.NewRecorder()
		service.ServeHTTP(list, r)
		prefix, markers := r.URL.Query().Get("prefix"), ""
		for _, name := range []string{"", "sub/", "sub_$folder$", ".bzEmpty"} {
			markers += fmt.Sprintf("<Contents><Key>%s</Key><LastModified>%s</LastModified></Contents>", prefix+name, time.Now().UTC().Format(time.RFC3339))
		}
		io.WriteString(w, strings.Replace(list.Body.String(), "</ListBucketResult>", markers+"</ListBucketResult>", 1))
	})
	roundTrip(t, to)
	// A folder marker in locks/ must not be mistaken for a lock.
	unlock, err := bucketOf(t, to).lock(t.Context(), lockRemove)
	if err != nil {
		t.Fatal(err)
	}
	unlock()
}

// TestSlowTransfers transfers an object so slowly that it takes three times the stall limit.
func TestSlowTransfers(t *testing.T) {
	testenv.Long(t)
	// Run alone in short mode. Under the race detector, the large buffers of other tests would stall the
	// transfer.
	if !testing.Short() {
		t.Parallel()
	}
	const limit, steps, step = time.Second, 60, 32 << 10
	trickle := func(to io.Writer, from io.Reader) {
		tick := time.NewTicker(3 * limit / steps)
		defer tick.Stop()
		for range tick.C {
			if _, err := io.CopyN(to, from, step); err != nil {
				return
			}
		}
	}
	var requests atomic.Int64
	to := proxiedTarget(t, func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		if requests.Add(1) > 2 {
			// An additional request means that the client has abandoned an attempt.
			w.WriteHeader(http.StatusForbidden)
			return
		}
		body, answer := &bytes.Buffer{}, httptest.NewRecorder()
		trickle(body, r.Body)
		r.Body = io.NopCloser(body)
		service.ServeHTTP(answer, r)
		maps.Copy(w.Header(), answer.Header())
		trickle(w, answer.Body)
	})
	to.stall = limit
	b, content := bucketOf(t, to), noise(steps*step)
	if err := b.put(t.Context(), "chunk", content); err != nil {
		t.Fatal(err)
	}
	if got, err := b.get(t.Context(), "chunk", nil); err != nil || !bytes.Equal(got, content) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

func TestStalledUploadIsRepeated(t *testing.T) {
	t.Parallel()
	var stalled atomic.Bool
	to := proxiedTarget(t, func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		if r.Method == http.MethodPut && !stalled.Swap(true) {
			<-t.Context().Done() // Hang without reading the body.
			return
		}
		service.ServeHTTP(w, r)
	})
	to.stall = time.Second / 2
	if err := bucketOf(t, to).put(t.Context(), "chunk", noise(maxChunk)); err != nil {
		t.Error(err)
	}
}

// TestLostLock checks that a backup whose lock is not renewed is canceled and is not listed.
func TestLostLock(t *testing.T) {
	t.Parallel()
	hang := func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body) // the server detects a disconnect only after the body is read
		<-r.Context().Done()
	}
	for name, renewal := range map[string]http.HandlerFunc{
		"refused":    func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) },
		"unanswered": hang,
	} {
		t.Run(name, func(t *testing.T) {
			var locks atomic.Int64
			to := proxiedTarget(t, func(w http.ResponseWriter, r *http.Request, service http.Handler) {
				switch put := r.Method == http.MethodPut; {
				case put && strings.Contains(r.URL.Path, locksPrefix) && locks.Add(1) > 1:
					renewal(w, r)
				case put && strings.Contains(r.URL.Path, chunksPrefix):
					hang(w, r)
				default:
					service.ServeHTTP(w, r)
				}
			})
			to.renewal = 100 * time.Millisecond
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if err := tryAdd(ctx, to, backup(1, noise(1000))); !errors.Is(err, errLockLost) || ctx.Err() != nil {
				t.Errorf("the backup ended with %v", err)
			}
			if got := contents(t, to); len(got) > 0 {
				t.Errorf("%d backups", len(got))
			}
		})
	}
}

// TestLockAfterAPause checks that a process that was frozen for longer than its lease removes nothing more.
func TestLockAfterAPause(t *testing.T) {
	t.Parallel()
	b := bucketOf(t, proxiedTarget(t, unchanged))
	unlock, err := b.lock(t.Context(), lockRemove)
	if err = errors.Join(err, b.put(t.Context(), "chunk", noise(10))); err != nil {
		t.Fatal(err)
	}
	b.lease.Load().renewed.Store(new(time.Now().Add(-lockStale)))
	if err := b.remove(t.Context(), "chunk"); !errors.Is(err, errLockLost) {
		t.Errorf("remove: %v", err)
	}
	unlock()
	if exists, err := b.has(t.Context(), "chunk"); !exists {
		t.Errorf("the chunk is gone: %v", err)
	}
}

func TestLockOutlastsItsFirstLease(t *testing.T) {
	writes := make(chan struct{}, 100)
	to := proxiedTarget(t, func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		service.ServeHTTP(w, r)
		if r.Method == http.MethodPut {
			writes <- struct{}{}
		}
	})
	to.renewal = 400 * time.Millisecond
	b := bucketOf(t, to)
	unlock, err := b.lock(t.Context(), lockAdd)
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	for range leaseRenewals + 2 {
		select {
		case <-writes:
		case <-b.lease.Load().ctx.Done():
		}
	}
	if _, err := b.has(t.Context(), "chunk"); err != nil {
		t.Error(err)
	}
}
