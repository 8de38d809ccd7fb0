package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/backlog"
	"github.com/kissvdb/kissvdb/e2e/harness/corpus"
)

const megabyte = 1_000_000

// A disturbance is the load of one user. It is a row of the table of bystanders.
type disturbance struct {
	name    string
	prepare preparer
	// omits reports whether a bystander does not run beside this load.
	omits func(bystander) bool
}

// A preparer writes the data of a load, and encodes its requests.
type preparer func(context.Context, *scene) (starter, error)

// A starter starts the callers of a load. The context ends at the cutoff of the scene.
type starter func(context.Context, *callers)

func disturbances() []disturbance {
	nobody := func(bystander) bool { return false }
	writers := func(b bystander) bool { return b.writes }
	sqlWriters := func(b bystander) bool { return b.name == liveChangeName }
	everybody := func(bystander) bool { return true }
	return []disturbance{
		{"idle", noLoad, nobody},
		{"reports", patientReports, nobody},
		{"impatient", impatientQueries, nobody},
		// The bystanders never leave, which changes what a node learns about the patience of its callers.
		{"impatient-alone", impatientQueries, everybody},
		{"vectors", vectorUploads, nobody},
		{"text-index", textIndexBuild, nobody},
		{"sql-lock", writesBehindLock, sqlWriters},
		{"no-majority", writesWithoutMajority, writers},
		{"downloads", slowDownloads, nobody},
		// Filling all these sockets at once would keep this process from sending the bystanders' requests on time.
		{"stalled-http1", stalledUploads(overHTTP1, 5*time.Millisecond), nobody},
		{"stalled-http2", stalledUploads(overHTTP2, 0), nobody},
		{"resume", resumingStreams, nobody},
		{"backup", backups, nobody},
		{"live-quick", quickSubscriptions, nobody},
		{"live-slow", slowSubscriptions, nobody},
		{"live-stalled", stalledSubscribers, nobody},
	}
}

func noLoad(context.Context, *scene) (starter, error) {
	return func(context.Context, *callers) {}, nil
}

// patiently lets n callers send one request after another.
func patiently(n int, requests ...request) starter {
	return func(ctx context.Context, c *callers) {
		c.requests = requests
		c.loop(ctx, n, c.cutoff)
	}
}

// sumOfSteps is an SQL query whose running time is proportional to its parameter.
const sumOfSteps = "WITH RECURSIVE steps(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM steps LIMIT ?) SELECT sum(n) FROM steps"

func queryOfSteps(steps int) request {
	return post("/v1/sql/query", `{"sql":%q,"params":[%d]}`, sumOfSteps, steps)
}

// stepsOfCost returns the parameter with which sumOfSteps takes about the given processor time.
func (n *node) stepsOfCost(cost time.Duration) (int, error) {
	const sampleSteps = 2_000_000
	before, err := ticksOf(n.cmd.Process.Pid)
	if err != nil {
		return 0, err
	}
	if err := sendEach(n, queryOfSteps(sampleSteps)); err != nil {
		return 0, err
	}
	after, err := ticksOf(n.cmd.Process.Pid)
	sampleMilliseconds := max(after-before, 1) * tickMilliseconds
	return sampleSteps * int(cost.Milliseconds()) / sampleMilliseconds, err
}

func patientReports(_ context.Context, s *scene) (starter, error) {
	const clients, cost = 50, 100 * time.Millisecond
	steps, err := s.target.stepsOfCost(cost)
	return patiently(clients, queryOfSteps(steps)), err
}

func impatientQueries(ctx context.Context, s *scene) (starter, error) {
	const cost, patience, excess = 400 * time.Millisecond, 2 * time.Second, 3
	steps, err := s.target.stepsOfCost(cost)
	if err != nil {
		return nil, err
	}
	loaded := loadedCluster{title: "impatient", targets: []*node{s.target}, requests: []request{queryOfSteps(steps)}}
	_, s.capacity = loaded.saturate(ctx, "capacity", 2*runtime.NumCPU(), *duration)
	if s.capacity == 0 {
		return nil, errors.New("no query has succeeded")
	}
	return func(ctx context.Context, c *callers) {
		c.requests = loaded.requests
		c.patience = patience
		c.arrive(ctx, excess*s.capacity, s.start, s.cutoff)
	}, nil
}

func vectorUploads(_ context.Context, s *scene) (starter, error) {
	const workers, differentBatches, batchVectors, dim = 4, 8, 256, 1536
	component := func(int) string { return strconv.FormatFloat(rand.Float64()-0.5, 'f', -1, 64) }
	uploads := series(differentBatches, func(batch int) request {
		items := series(batchVectors, func(i int) string {
			return fmt.Sprintf(`{"id":"%d-%d","vector":[%s]}`, batch, i, strings.Join(series(dim, component), ","))
		})
		return post("/v1/vector/bulk/upsert_batch", `{"items":[%s]}`, strings.Join(items, ","))
	})
	err := sendEach(s.target, post("/v1/vector/bulk", `{"dim":%d,"metric":"cosine"}`, dim))
	return patiently(workers, uploads...), err
}

// textIndexBuild sends the first search of a collection, which builds its text index.
func textIndexBuild(_ context.Context, s *scene) (starter, error) {
	const articles = 200_000
	generator := corpus.NewGenerator()
	writes := batches("/v1/tx", `{"operations":[%s]}`, articles, func(i int) string {
		return fmt.Sprintf(`{"op":"doc.put","collection":"articles","id":"%d","doc":{"text":%q}}`, i, generator.Text(i))
	})
	err := sendEach(s.target, writes...)
	search := post("/v1/doc/articles/search", `{"text":%q,"limit":10}`, generator.Question(0))
	return func(_ context.Context, c *callers) {
		c.once(1, func() (int, error) { return c.send(s.target, search, s.cutoff) })
	}, err
}

func writesBehindLock(_ context.Context, s *scene) (starter, error) {
	insert := post("/v1/sql/exec", `{"sql":"INSERT INTO items (name) VALUES (?)","params":[%q]}`, valueOfSize(megabyte))
	err := sendEach(s.target, post("/v1/sql/begin", `{"mode":"immediate","timeout_ms":60000}`))
	return patiently(largeClients, insert), err
}

func writesWithoutMajority(_ context.Context, s *scene) (starter, error) {
	startPuts := patiently(largeClients, putOfSize("waiting", megabyte))
	return func(ctx context.Context, c *callers) {
		for _, n := range s.nodes {
			if n != s.target {
				n.stop()
			}
		}
		startPuts(ctx, c)
	}, nil
}

func slowDownloads(_ context.Context, s *scene) (starter, error) {
	const clients, bitsPerSecond = 2, 20_000_000
	return s.downloads(clients, "/v1/state?prefix=peers-", 8*time.Second/bitsPerSecond)
}

func backups(_ context.Context, s *scene) (starter, error) {
	return s.downloads(1, "/v1/backup", 0)
}

// downloads writes 60 MB. Its n clients get path again and again, and take at least byteTime for each byte.
func (s *scene) downloads(n int, path string, byteTime time.Duration) (starter, error) {
	const megabytes, chunkBytes = 60, 32 << 10
	read := func(body io.Reader) error {
		chunk := make([]byte, chunkBytes)
		for due := time.Now(); ; time.Sleep(time.Until(due)) {
			bytes, err := body.Read(chunk)
			s.downloaded.Add(int64(bytes))
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			due = due.Add(time.Duration(bytes) * byteTime)
		}
	}
	err := sendEach(s.target, series(megabytes, func(i int) request { return putOfSize(key(i), megabyte) })...)
	return func(ctx context.Context, c *callers) {
		c.repeat(ctx, n, func() (int, error) { return s.get(ctx, path, read) })
	}, err
}

// stalledUploads sends puts that lack their last byte. A put that the node ends is not repeated.
func stalledUploads(newTransport func() *http.Transport, interval time.Duration) preparer {
	const clients, uploads = 3, 600
	return func(ctx context.Context, s *scene) (starter, error) {
		unfinished := `{"value":"` + valueOfSize(megabyte) + `"`
		transports := series(clients, func(int) *http.Transport { return newTransport() })
		for _, t := range transports {
			if err := preconnect(ctx, t, s.target); err != nil {
				return nil, err
			}
		}
		return func(ctx context.Context, c *callers) {
			for i := 0; i < uploads && ctx.Err() == nil; i++ {
				time.Sleep(time.Until(s.start.Add(time.Duration(i) * interval)))
				c.once(1, func() (int, error) { return stall(ctx, transports[i%clients], s.target, unfinished) })
			}
		}, nil
	}
}

// stall sends the beginning of a put, and waits for a response until ctx ends.
func stall(ctx context.Context, t *http.Transport, to *node, beginning string) (int, error) {
	rest, sender := io.Pipe()
	context.AfterFunc(ctx, func() { sender.CloseWithError(ctx.Err()) })
	body := struct {
		io.Reader
		io.Closer
	}{io.MultiReader(strings.NewReader(beginning), rest), rest}
	r, err := http.NewRequestWithContext(ctx, "PUT", to.url()+"/v1/state/stalled", body)
	if err != nil {
		return 0, err
	}
	r.ContentLength = int64(len(beginning)) + 1
	return transfer(t, r, discard)
}

// resumingStreams makes all streams of a backlog resume, and again as soon as they have caught up.
func resumingStreams(ctx context.Context, s *scene) (starter, error) {
	missed := backlog.Backlog{Events: 5000, Streams: 3000, DocumentBytes: valueBytes}
	err := missed.Write(ctx, s.target.url())
	return func(ctx context.Context, c *callers) {
		c.repeat(ctx, 1, func() (int, error) {
			round, closeStreams := context.WithCancel(ctx)
			defer closeStreams()
			return 0, missed.Resume(round, []string{s.target.url()})
		})
	}, err
}
