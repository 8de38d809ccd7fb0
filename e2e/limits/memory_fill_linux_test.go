package limits

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

var fillMemory = flag.Bool("fill-memory", false, "run the slow tests that fill the memory of small nodes")

// startSmall starts a single node with a memory limit in MiB.
func startSmall(t *testing.T, limit int) (*harness.Processes, *harness.Process) {
	if !*fillMemory {
		t.Skip("needs -fill-memory")
	}
	c := harness.NewProcesses(t, 1)
	p := c.Nodes()[0]
	p.AddEnv(fmt.Sprint("GOMEMLIMIT=", limit, "MiB"))
	c.Start()
	return c, p
}

// untilError calls do with the numbers below count from eight goroutines. Each goroutine ends at its first error,
// and one of these errors is returned.
func untilError(count int, do func(i int) error) error {
	const workers = 8
	failures := make(chan error, workers)
	var group sync.WaitGroup
	for worker := range workers {
		group.Go(func() {
			for i := worker; i < count; i += workers {
				if err := do(i); err != nil {
					failures <- err
					return
				}
			}
		})
	}
	group.Wait()
	close(failures)
	return <-failures
}

// awaitStoreTime waits until the store's time has advanced by d.
func awaitStoreTime(p *harness.Process, d time.Duration) {
	p.T().Helper()
	_, offset, err := p.Put(harness.RequestContext(p.T()), "timer", harness.Put{Value: []byte("1"), TTL: new(uint64(d.Milliseconds()))})
	if err != nil {
		p.T().Fatal(err)
	}
	stream, err := p.Stream(p.T().Context(), offset)
	if err != nil {
		p.T().Fatal(err)
	}
	defer stream.Close()
	if _, err := stream.Next(); err != nil {
		p.T().Fatalf("the timer has not expired: %v", err)
	}
}

// TestUploadsEvictNoKey checks that a retried write runs once although unfinished uploads have filled the memory.
func TestUploadsEvictNoKey(t *testing.T) {
	t.Parallel()
	const keys, uploads, uploadBytes = 25_000, 90, 1_000_000
	_, p := startSmall(t, 128)
	add := func(i int) error {
		keyed := harness.Client{URL: p.URL, HTTP: p.HTTP, Header: http.Header{"Idempotency-Key": {fmt.Sprintf("%036d", i)}}}
		_, err := keyed.Do(harness.RequestContext(t), http.MethodPost, "/v1/state/sum/add", map[string]int{"by": 1}, nil)
		return err
	}
	if err := untilError(keys, add); err != nil {
		t.Fatal(err)
	}
	awaitStoreTime(p, 90*time.Second) // Younger keys are kept in any case.

	address := strings.TrimPrefix(p.URL, "http://")
	unfinished := fmt.Appendf(nil, "PUT /v1/state/upload HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\n"+
		"Content-Length: %d\r\n\r\n{\"value\":\"%s", address, uploadBytes, strings.Repeat("x", uploadBytes-100))
	var uploaders sync.WaitGroup
	defer uploaders.Wait()
	for range uploads {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		uploaders.Go(func() { _, _ = conn.Write(unfinished) }) // The node may end a stalled upload.
	}
	awaitStoreTime(p, 15*time.Second)

	if left := harness.MetricValue(t, p, "kissvdb_idempotency_keys"); left != keys {
		t.Errorf("%.0f of %d idempotency keys are left", left, keys)
	}
	if err := add(0); err != nil {
		t.Fatal(err)
	}
	if sum, _, err := p.Get(harness.RequestContext(t), "sum", ""); err != nil || string(sum.Value) != fmt.Sprint(keys) {
		t.Errorf("after %d adds and a retry, the sum is %s: %v", keys, sum.Value, err)
	}
}

// programMiB is an allowance, in MiB, for the pages of the executable. They count toward the measured peak, but not
// toward GOMEMLIMIT.
const programMiB = 60

// checkPeak checks that the process has stayed within a memory limit in MiB.
func checkPeak(p *harness.Process, limit int64) {
	p.T().Helper()
	peak := harness.ProcCounter(p.PID(), "status", "VmHWM") >> 10
	if p.T().Log("the peak is", peak, "MiB"); peak > limit+programMiB {
		p.T().Errorf("with a limit of %d MiB, the node has used %d", limit, peak)
	}
}

// TestOverwritesAreNotData checks that a node which is almost full accepts any number of concurrent overwrites, while
// its snapshots keep the old values alive.
func TestOverwritesAreNotData(t *testing.T) {
	const limit, values = 240, 300
	for _, path := range []string{"/v1/state/k", "/v1/doc/c/"} {
		t.Run(path, func(t *testing.T) {
			_, p := startSmall(t, limit)
			body := map[string]string{"value": strings.Repeat("x", 512<<10)}
			for _, keys := range []int{values, 8, values} {
				err := untilError(values, func(i int) error {
					_, err := p.Do(harness.RequestContext(t), http.MethodPut, fmt.Sprint(path, i%keys), body, nil)
					return err
				})
				if err != nil {
					t.Fatalf("a write to one of %d keys: %v", keys, err)
				}
			}
			checkPeak(p, limit)
		})
	}
}

// growingWrites returns, for each data model, a function that makes a request that adds data.
func growingWrites() map[string]func() (path string, body any) {
	type object = map[string]any
	batch := func(count int, item func(id string) object) (items []object) {
		for range count {
			items = append(items, item(fmt.Sprint(rand.Int64())))
		}
		return items
	}
	keys := func(format string, count, bytes int) func() (string, any) {
		value := object{"text": strings.Repeat("x", bytes)}
		return func() (string, any) {
			return "/v1/state/batch_put", object{"operations": batch(count, func(id string) object {
				return object{"key": fmt.Sprintf(format, id), "value": value, "ttl_ms": 3_600_000}
			})}
		}
	}
	return map[string]func() (string, any){
		"small keys":               keys("%s", 200, 1),
		"large keys":               keys("%s", 16, 32<<10),
		"documents":                keys("doc:c:%s", 200, 100),
		"collections of documents": keys("doc:%s:1", 200, 1),
		"vectors": func() (string, any) {
			return "/v1/vector/c/upsert_batch", object{"items": batch(200, func(id string) object {
				meta := object{"text": strings.Repeat("x", 500)}
				return object{"id": id, "vector": []float32{rand.Float32(), rand.Float32()}, "meta": meta}
			})}
		},
	}
}

// TestFillMemory checks for each data model that a node refuses writes before it exceeds its memory limit, and that
// it restarts within the limit.
func TestFillMemory(t *testing.T) {
	const limit = 128
	for name, request := range growingWrites() {
		t.Run(name, func(t *testing.T) {
			c, p := startSmall(t, limit)
			collection := map[string]any{"dim": 2, "metric": "euclidean"}
			if _, err := p.Do(harness.RequestContext(t), http.MethodPost, "/v1/vector/c", collection, nil); err != nil {
				t.Fatal(err)
			}
			err := untilError(10_000, func(int) error {
				path, body := request()
				_, err := p.Do(harness.RequestContext(t), http.MethodPost, path, body, nil)
				return err
			})
			if t.Log(err); checkInsufficientStorage(err, "memory") != nil {
				t.Fatalf("the writes ended with %v, want a refusal for lack of memory", err)
			}
			checkPeak(p, limit)
			p.Kill()
			p.Start()
			c.WaitReady()
			p.Await("replay", func() error { _, _, err := p.Delete(harness.RequestContext(t), "k"); return err })
			checkPeak(p, limit)
		})
	}
}

// TestStalledViewIsNotData checks that a live view whose client has stopped reading causes no refusal, and cannot
// keep the old values alive until the memory is exceeded.
func TestStalledViewIsNotData(t *testing.T) {
	const limit, mebibytes = 240, 140
	_, p := startSmall(t, limit)
	putLarge(p, "k", mebibytes)
	view, err := http.Get(p.URL + "/v1/stream?snapshot=1")
	if err != nil {
		t.Fatal(err)
	}
	defer view.Body.Close()
	putLarge(p, "k", mebibytes)
	checkPeak(p, limit)
}
