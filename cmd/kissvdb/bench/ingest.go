package bench

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// maxPrepared is the memory limit for requests that are prepared before measuring.
	maxPrepared  = 8 << 30
	numberBytes  = 13 // approximate maximum size of a number in JSON
	base64Bytes  = 6  // approximate size of a float32 in base64
	perPoint     = 64 // approximate size of a point without its vector
	loadAttempts = 500
)

// runIngest writes batches of vectors repeatedly.
func runIngest(ctx context.Context, cfg Config, to targets) (*Report, error) {
	d, err := openDataset(cfg)
	if err != nil {
		return nil, err
	}
	if err := createCollection(to.leader, cfg.Vectors.Collection, d.base.columns); err != nil {
		return nil, err
	}
	batches := newBatches(cfg.Vectors, &d.base)
	var next atomic.Uint64
	workers := newWorkers(cfg, to, func(c *conn, _ int) step {
		return func() (int, error) { return batches.write(c, int((next.Add(1)-1)%uint64(len(batches.bodies)))) }
	})
	report, err := measure(ctx, cfg, workers)
	report.Vectors = report.got
	return report, err
}

// openDataset reads the data set at cfg.Vectors.Data, or generates random vectors if that path is empty.
func openDataset(cfg Config) (*dataset, error) {
	rows, dim := cfg.Keys, cfg.Vectors.Dim
	var d *dataset
	if cfg.Vectors.Data != "" {
		var err error
		if d, err = readDataset(cfg.Vectors.Data); err != nil {
			return nil, err
		}
		rows, dim = d.base.rows, d.base.columns
	}
	perValue := numberBytes
	if cfg.Vectors.Base64 {
		perValue = base64Bytes
	}
	if rows*(dim*perValue+perPoint) > maxPrepared {
		return nil, fmt.Errorf("%d vectors of dimension %d take more than %d bytes as requests", rows, dim, maxPrepared)
	}
	if d == nil {
		d = randomDataset(rows, dim)
	}
	return d, nil
}

// batches holds the request bodies that together write every vector of a data set once. They are encoded
// before the measurement, because formatting the numbers costs the client as much time as parsing them
// costs the server.
type batches struct {
	path   string
	bodies [][]byte
	sizes  []int // the number of vectors in each body
}

func newBatches(cfg Vectors, base *matrix[float32]) *batches {
	b := &batches{path: collectionPath(cfg.Collection) + "/upsert_batch"}
	for first := 0; first < base.rows; first += cfg.Batch {
		end := min(first+cfg.Batch, base.rows)
		body := []byte(`{"items":[`)
		for row := first; row < end; row++ {
			if row > first {
				body = append(body, ',')
			}
			body = append(body, `{"id":"`...)
			body = strconv.AppendInt(body, int64(row), 10)
			body = append(body, `",`...)
			body = appendVector(body, base.row(row), cfg.Base64)
			body = append(body, `,"meta":{"`+slotField+`":`...)
			body = strconv.AppendInt(body, int64(slotOf(row)), 10)
			body = append(body, `}}`...)
		}
		b.bodies = append(b.bodies, append(body, `]}`...))
		b.sizes = append(b.sizes, end-first)
	}
	return b
}

// appendVector appends v to b as the JSON field "vector" or, if inBase64 is set, "vector_b64".
func appendVector(b []byte, v []float32, inBase64 bool) []byte {
	if inBase64 {
		raw := make([]byte, 0, 4*len(v))
		for _, x := range v {
			raw = binary.LittleEndian.AppendUint32(raw, math.Float32bits(x))
		}
		b = append(b, `"vector_b64":"`...)
		return append(base64.StdEncoding.AppendEncode(b, raw), '"')
	}
	b = append(b, `"vector":[`...)
	for i, x := range v {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendFloat(b, float64(x), 'g', -1, 32)
	}
	return append(b, ']')
}

// errOverloaded means that nothing was written and the request can be retried.
var errOverloaded = errors.New("overloaded")

// write sends the batch with the given number, and returns how many vectors it contained.
func (b *batches) write(c *conn, number int) (vectors int, err error) {
	status, response, err := c.do("POST", b.path, b.bodies[number])
	switch {
	case err != nil:
		return 0, err
	case status == 503:
		return 0, fmt.Errorf("upsert_batch: %d %.200s: %w", status, response, errOverloaded)
	case status != 200 || bytes.Contains(response, []byte(`"status":"error"`)):
		return 0, fmt.Errorf("upsert_batch: %d %.200s", status, response)
	}
	return b.sizes[number], nil
}

// load writes every batch once, and reports the throughput and latency of the writes.
func load(ctx context.Context, cfg Config, to targets, b *batches) (*Report, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	usage, err := startUsage(cfg.PIDs)
	if err != nil {
		return nil, err
	}
	var next atomic.Int64
	var loading sync.WaitGroup
	workers := newWorkers(cfg, to, func(*conn, int) step { return nil })
	start := time.Now()
	for _, w := range workers {
		loading.Go(func() {
			defer w.conn.close()
			for {
				number := int(next.Add(1) - 1)
				if number >= len(b.bodies) || ctx.Err() != nil {
					return
				}
				if err := w.loadOne(ctx, b, number); err != nil {
					cancel(err)
				}
			}
		})
	}
	loading.Wait()
	report := &Report{Op: opLoad, Elapsed: time.Since(start)}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	report.collect(workers)
	report.Vectors = report.got
	return report, usage.stop(report)
}

// loadOne writes the batch with the given number, retrying while the node is overloaded.
func (w *worker) loadOne(ctx context.Context, b *batches, number int) error {
	start := time.Now()
	for attempt := 1; ; attempt++ {
		vectors, err := b.write(w.conn, number)
		switch {
		case err == nil:
			w.latencies.add(time.Since(start))
			w.got += uint64(vectors)
			return nil
		case attempt == loadAttempts || !errors.Is(err, errOverloaded) || ctx.Err() != nil:
			return err
		}
		task.Sleep(ctx, errorBackoff)
	}
}
