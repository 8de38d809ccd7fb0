package api

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// TestSilenceOverHTTP2 checks the routes that may send nothing for longer than the write deadline of an ordinary
// request. A backup and a stream stay silent while a profile is recorded, which outlasts that deadline.
func TestSilenceOverHTTP2(t *testing.T) {
	persisting, begin := context.WithCancel(t.Context())
	defer begin()
	recording, finish := context.WithCancel(t.Context())
	defer finish()
	hooks := node.Hooks{Failpoint: func(p failpoint.Point) error {
		if p.Name == failpoint.BeforePersist {
			begin()
			<-recording.Done()
		}
		return nil
	}}
	n := openNodeWithHooks(t, node.Config{Dir: t.TempDir(), Events: event.Config{BufferSize: 10}}, hooks)
	f := newFixtureOn(t, n, func(cfg *Config) { cfg.RequestTimeout = 600 * time.Millisecond })
	f.client = http2Client(t, 64<<10, nil)
	f.putDirectly("first", "1")
	download := func(path string, read func(io.Reader) error) {
		res, err := f.client.Get("http://" + f.addr + path)
		if err != nil {
			t.Error(err)
			return
		}
		defer res.Body.Close()
		if err := read(res.Body); err != nil || res.StatusCode != http.StatusOK {
			t.Errorf("%s: status %d, %v", path, res.StatusCode, err)
		}
	}

	stream := f.listen("/v1/stream?since=1", nil)
	var backup sync.WaitGroup
	backup.Go(func() {
		defer begin()
		download("/v1/backup", func(body io.Reader) error {
			b, err := archive.Read(body)
			if err != nil {
				return err
			}
			return b.Verify()
		})
	})
	<-persisting.Done()
	download("/debug/pprof/profile?seconds=2", func(body io.Reader) error {
		_, err := io.Copy(io.Discard, body)
		return err
	})
	finish()
	backup.Wait()
	f.putDirectly("second", "2")
	for !strings.Contains(stream.frame(), "id: 2") {
	}
}

// deadlineRecorder checks that each write has a deadline, and that the deadline is cleared before the next is set.
type deadlineRecorder struct {
	*httptest.ResponseRecorder
	t       *testing.T
	running bool
}

func (d *deadlineRecorder) SetWriteDeadline(deadline time.Time) error {
	if d.running && !deadline.IsZero() {
		d.t.Error("a deadline was running while the next write was prepared")
	}
	d.running = !deadline.IsZero()
	return nil
}

func (d *deadlineRecorder) Write(b []byte) (int, error) {
	if !d.running {
		d.t.Error("a write has no deadline")
	}
	return d.ResponseRecorder.Write(b)
}

func TestDownloadTimesOnlyItsWrites(t *testing.T) {
	t.Parallel()
	f := newFixtureOn(t, openNodeWith(t, node.Config{Dir: t.TempDir()}), nil)
	w := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder(), t: t}
	f.server.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://"+f.addr+"/v1/backup", nil))
	if w.Code != http.StatusOK {
		t.Errorf("status %d: %s", w.Code, w.Body)
	}
}
