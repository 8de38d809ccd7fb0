package bench

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	keyPrefix    = "bench-"
	fillBatch    = 100
	fillBytes    = 512 << 10 // the maximum total size of the values in one batch
	errorBackoff = 10 * time.Millisecond
)

// runLoad writes and reads random keys.
func runLoad(ctx context.Context, cfg Config, to targets) (*Report, error) {
	if cfg.Op != OpPut {
		if err := fill(ctx, cfg, to.leader); err != nil {
			return nil, err
		}
	}
	workers := newWorkers(cfg, to, func(c *conn, number int) step {
		return newStateClient(cfg, c, uint64(number)).request
	})
	report, err := measure(ctx, cfg, workers)
	if cfg.Op != OpPut {
		report.Missed = report.Done - report.got
	}
	return report, err
}

// measure runs the workers concurrently through the warm-up and the measurement. Each worker waits for a
// response before it sends its next request.
func measure(ctx context.Context, cfg Config, workers []*worker) (*Report, error) {
	var phase atomic.Int32
	var running sync.WaitGroup
	for _, w := range workers {
		running.Go(func() { w.run(ctx, &phase) })
	}
	task.Sleep(ctx, cfg.WarmUp)
	usage, usageErr := startUsage(cfg.PIDs)
	phase.Store(phaseMeasure)
	start := time.Now()
	task.Sleep(ctx, cfg.Duration)
	phase.Store(phaseStop)
	report := &Report{Op: cfg.Op, Elapsed: time.Since(start)}
	if usageErr == nil {
		usageErr = usage.stop(report)
	}
	running.Wait()
	report.collect(workers)
	if err := ctx.Err(); err != nil {
		return report, err
	}
	return report, usageErr
}

// These are the phases of a benchmark. Only requests that finish during phaseMeasure are counted.
const (
	phaseWarmUp int32 = iota
	phaseMeasure
	phaseStop
)

// collect adds up the results of the workers after they have ended.
func (r *Report) collect(workers []*worker) {
	var all histogram
	for _, w := range workers {
		all.merge(&w.latencies)
		r.got += w.got
		r.fail(w.failed, w.failure)
	}
	r.latencies(&all)
}

func (r *Report) latencies(all *histogram) {
	r.Done = all.total
	r.P50, r.P90, r.P99, r.Max = all.quantile(.5), all.quantile(.9), all.quantile(.99), all.max
}

func (r *Report) fail(count uint64, first string) {
	r.Failed += count
	r.Failure = cmp.Or(r.Failure, first)
}

// A step sends one request of a benchmark. It returns the number of items that the request found, or the
// number of vectors that it wrote.
type step func() (got int, err error)

// worker sends one request after the other.
type worker struct {
	conn *conn
	step step

	latencies histogram
	got       uint64
	failed    uint64
	failure   string
}

// newWorkers returns cfg.Clients workers, assigned to the nodes round-robin. stepOf creates the function
// with which a worker sends its requests.
func newWorkers(cfg Config, to targets, stepOf func(c *conn, number int) step) []*worker {
	workers := make([]*worker, cfg.Clients)
	for i := range workers {
		c := newConn(to.used[i%len(to.used)], requestTimeout)
		workers[i] = &worker{conn: c, step: stepOf(c, i)}
	}
	return workers
}

func (w *worker) run(ctx context.Context, phase *atomic.Int32) {
	defer w.conn.close()
	for phase.Load() != phaseStop && ctx.Err() == nil {
		start := time.Now()
		got, err := w.step()
		took := time.Since(start)
		measured := phase.Load() == phaseMeasure
		switch {
		case err != nil:
			if measured {
				w.failed++
				w.failure = cmp.Or(w.failure, err.Error())
			}
			task.Sleep(ctx, errorBackoff)
		case measured:
			w.latencies.add(took)
			w.got += uint64(got)
		}
	}
}

// stateClient writes and reads random keys on one connection.
type stateClient struct {
	cfg    Config
	conn   *conn
	random *rand.Rand
	number uint64
	head   []byte // header lines of every request
	keyed  []byte // head plus an Idempotency-Key header
	query  string
	path   []byte
	body   []byte
}

func newStateClient(cfg Config, c *conn, number uint64) *stateClient {
	s := &stateClient{cfg: cfg, conn: c, random: rand.New(rand.NewPCG(1, number)), number: number, head: c.target.head}
	if cfg.Consistency != "" && cfg.Consistency != "local" {
		s.query = "?consistency=" + cfg.Consistency
	}
	return s
}

// request gets or puts one random key. It returns 0 if a get did not find the key, and 1 for any other
// success.
func (s *stateClient) request() (got int, err error) {
	put := s.cfg.Op == OpPut || s.cfg.Op == OpMixed && s.random.IntN(2) == 0
	s.path = appendKey(append(s.path[:0], "/v1/state/"...), s.random.IntN(s.cfg.Keys))
	method, body := "GET", []byte(nil)
	if put {
		method = "PUT"
		if s.cfg.Idempotent {
			s.setIdempotencyKey()
		}
		s.body = append(s.body[:0], `{"value":`...)
		s.body = append(appendValue(s.body, s.cfg.ValueBytes, s.random), '}')
		body = s.body
	} else {
		s.path = append(s.path, s.query...)
	}
	status, response, err := s.conn.do(method, string(s.path), body)
	switch {
	case err != nil:
		return 0, err
	case status == 200:
		return 1, nil
	case status == 404 && !put:
		return 0, nil
	}
	return 0, fmt.Errorf("%s: %d %.200s", method, status, response)
}

// setIdempotencyKey gives the next request a new UUIDv7 as its Idempotency-Key.
func (s *stateClient) setIdempotencyKey() {
	ms, random := time.Now().UnixMilli(), s.random.Uint64()
	s.keyed = fmt.Appendf(append(s.keyed[:0], s.head...), "Idempotency-Key: %08x-%04x-7%03x-8%03x-%012x\r\n",
		ms>>16, ms&0xffff, random>>52, s.number&0xfff, random&(1<<48-1))
	s.conn.target.head = s.keyed
}

func appendKey(b []byte, n int) []byte {
	b = append(b, keyPrefix...)
	digits := strconv.Itoa(n)
	for range 8 - len(digits) {
		b = append(b, '0')
	}
	return append(b, digits...)
}

// appendValue appends a JSON object of the form {"d":"..."}, with the given total size in bytes. The string
// is random, so that it does not compress well.
func appendValue(b []byte, size int, random *rand.Rand) []byte {
	b = append(b, `{"d":"`...)
	b = appendLetters(b, size-len(`{"d":""}`), random)
	return append(b, `"}`...)
}

// appendLetters appends n random letters, digits and similar characters.
func appendLetters(b []byte, n int, random *rand.Rand) []byte {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	var word uint64
	for i := range n {
		if i%10 == 0 {
			word = random.Uint64()
		}
		b = append(b, letters[word&63])
		word >>= 6
	}
	return b
}

// fill writes every key once, in batches.
func fill(ctx context.Context, cfg Config, to target) error {
	c := newConn(to, requestTimeout)
	defer c.close()
	random := rand.New(rand.NewPCG(2, 0))
	perBatch := min(fillBatch, max(1, fillBytes/cfg.ValueBytes))
	var body []byte
	for first := 0; first < cfg.Keys; first += perBatch {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		body = append(body[:0], `{"operations":[`...)
		for n := first; n < min(first+perBatch, cfg.Keys); n++ {
			if n > first {
				body = append(body, ',')
			}
			body = append(body, `{"key":"`...)
			body = append(appendKey(body, n), `","value":`...)
			body = append(appendValue(body, cfg.ValueBytes, random), '}')
		}
		body = append(body, `]}`...)
		status, response, err := c.do("POST", "/v1/state/batch_put", body)
		if err != nil {
			return fmt.Errorf("fill: %w", err)
		}
		if status != 200 || bytes.Contains(response, []byte(`"status":"error"`)) {
			return fmt.Errorf("fill: %d %.200s", status, response)
		}
	}
	return nil
}
