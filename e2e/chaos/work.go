package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
)

// These are the numbers of items in each data model, which all clients share.
const (
	keys      = 12
	documents = 20
	vectors   = 20
	// groups is the number of groups into which documents and vectors are divided. Finds and bulk deletes
	// select one group.
	groups = 4
)

const (
	// retryPause is how long a client waits after a failure.
	retryPause = 20 * time.Millisecond
	// requestTimeout is how long a client waits for a response.
	requestTimeout = 15 * time.Second
	// largeEvery sets how rare large values are: about one value in largeEvery is large.
	largeEvery = 20
)

// workload configures the load that the clients generate.
type workload struct {
	// Think is a client's mean pause between two requests.
	Think time.Duration
	// LargeValue is the size in bytes of the occasional large values that fill the log.
	LargeValue int
	// LargeRows adds a client that stores SQL rows of several megabytes.
	LargeRows bool
	// BulkRows is the number of rows in the SQL table "bulk", which a trigger rewrites regularly. See tables
	// in clients.go.
	BulkRows int
	// Coordinated adds clients that use the lock and the queue.
	Coordinated bool
	// Products is the size of the catalog. Zero disables the catalog's clients.
	Products int
	// Series is the length of the longest series that a costly SQL statement adds up.
	Series int
}

// worker is a client that sends one request after the other and records the responses.
type worker struct {
	id  int
	api clientAPI
	// ledger is the HTTP client that chooses the node for each request to the SQL accounts or the product
	// catalog.
	ledger httpClient
	// token authenticates the ledger and catalog requests. If it is empty, the API key is used.
	token    string
	history  *check.History
	random   *rand.Rand
	workload workload
	// transactions is the cluster's turnstile for open SQL transactions.
	transactions *turnstile

	writes    int
	seen      uint64            // the highest offset in any response
	revisions map[string]uint64 // the revision at which each key was last read
}

// firstFaultClient is the lower bound for the ids of the extra clients that are started as part of a fault.
// The regular clients have lower ids.
const firstFaultClient = 1000

// newWorker returns a worker whose api field is not set yet.
func (c *cluster) newWorker(id int, seed uint64, load workload) *worker {
	return &worker{
		id: id, ledger: httpClient{nodes: c.nodes, next: id}, history: c.history, workload: load,
		random: rand.New(rand.NewPCG(seed, uint64(id))), transactions: &c.transactions,
	}
}

// run works until ctx ends. It returns an error if the store gives a response that is
// never allowed.
func (w *worker) run(ctx context.Context) error {
	w.revisions = map[string]uint64{}
	for ctx.Err() == nil {
		once, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
		var err error
		switch pick := w.random.IntN(94); {
		case pick == 0:
			err = w.clear(once)
		case pick < 40:
			err = w.write(once)
		case pick < 80:
			err = w.read(once)
		case pick < 83:
			err = w.transact(once)
		case pick < 85:
			err = w.singleTransfer(once)
		case pick < 91:
			err = w.add(once)
		case pick < 93:
			err = w.scriptTransfer(once)
		default:
			err = w.singleQuery(once)
		}
		cancel()
		time.Sleep(w.think())
		if err != nil {
			return fmt.Errorf("client %d: %w", w.id, err)
		}
	}
	return nil
}

// think returns a random pause.
func (w *worker) think() time.Duration {
	return time.Duration(w.random.ExpFloat64() * float64(w.workload.Think))
}

// unique returns a string that is unique within the run.
func (w *worker) unique() string {
	w.writes++
	return fmt.Sprintf("%d-%d", w.id, w.writes)
}

// value returns a unique JSON string.
func (w *worker) value() string { return `"` + w.unique() + `"` }

// maybeLarge returns a unique JSON string, which is occasionally padded so that the log fills up.
func (w *worker) maybeLarge() string {
	value := w.value()
	if w.writes%largeEvery == 0 {
		value = value[:len(value)-1] + strings.Repeat("x", w.workload.LargeValue) + `"`
	}
	return value
}

// change generates a write of a key (model 0 or 1), a document (2), a vector (3) or an SQL row (4).
func (w *worker) change(model int) check.Write {
	switch model {
	case 0, 1:
		c := check.Write{Name: fmt.Sprintf("k%d", w.random.IntN(keys)), Value: w.maybeLarge()}
		if revision, known := w.revisions[c.Name]; known && w.random.IntN(2) == 0 {
			c.IfRevision = &revision
		}
		return c
	case 2:
		name := fmt.Sprintf("%s%d", docName, w.random.IntN(documents))
		return check.Write{Name: name, Value: w.grouped(), Patch: w.random.IntN(3) == 0}
	case 3:
		name := check.VectorName(points, fmt.Sprintf("p%d", w.random.IntN(vectors)))
		return check.Write{Name: name, Value: w.grouped(), Patch: w.random.IntN(4) == 0}
	}
	return check.Write{Name: check.SQLRows, Value: w.value()}
}

// documents generates writes of n different documents, any of which may appear in a live view.
func (w *worker) documents(n int) (writes []check.Write) {
	for i, id := range w.random.Perm(documents)[:n] {
		writes = append(writes, check.Write{
			Name:  fmt.Sprint(docName, id),
			Value: w.grouped(),
			Patch: i == 0 && w.random.IntN(3) == 0,
		})
	}
	return writes
}

// points generates writes of one or two different vectors.
func (w *worker) points() []check.Write {
	first, second := w.change(3), w.change(3)
	if first.Name == second.Name {
		return []check.Write{first}
	}
	return []check.Write{first, second}
}

func (w *worker) write(ctx context.Context) error {
	var writes []check.Write
	switch pick := w.random.IntN(10); {
	case pick < 6:
		writes = []check.Write{w.change(w.random.IntN(5))}
	// Write to all models in one transaction. The conditional write comes last, so that its refusal has
	// something to undo.
	case pick < 8:
		writes = slices.Concat(w.documents(3), w.points(), []check.Write{w.change(4), w.change(1)})
	case pick < 9:
		ttl := time.Duration(100+w.random.IntN(2000)) * time.Millisecond
		writes = []check.Write{{Name: fmt.Sprintf("ttl%d", w.random.IntN(keys)), Value: w.value(), TTL: ttl}}
		if w.random.IntN(2) == 0 {
			writes[0].Name, writes[0].Value = check.VectorName(points, writes[0].Name), w.grouped()
		}
	default:
		gone := w.change(w.random.IntN(4))
		gone.Value, gone.IfRevision, gone.Patch = "", nil, false
		writes = []check.Write{gone}
	}
	op := check.Op{Client: w.id, Call: w.history.Now(), Outcome: check.Done, Writes: writes}
	offset, found, err := w.api.write(ctx, writes)
	if err == nil && !found {
		op.Outcome = check.Refused
	}
	if err := w.record(&op, offset, err); err != nil || op.Outcome != check.Done {
		return err
	}
	// Check that a node applies a write before it acknowledges it: a local read on that node must be at or
	// after the write's offset. This is checked only if the response came promptly.
	if c, ok := w.api.(*httpClient); ok && w.history.Now()-op.Call < time.Second && w.random.IntN(4) == 0 {
		if at, err := c.lastNodeOffset(ctx); err == nil && at < offset {
			return fmt.Errorf("%v: the node responded before it applied the write, and is at offset %d", &op, at)
		}
	}
	return nil
}

// clear deletes the documents or vectors of a group.
func (w *worker) clear(ctx context.Context) error {
	c := &check.Clear{Prefix: docName, Contains: w.group()}
	if w.random.IntN(2) == 0 {
		c.Prefix = check.VectorName(points, "")
	}
	op := check.Op{Client: w.id, Call: w.history.Now(), Outcome: check.Done, Clear: c}
	offset, err := w.api.clear(ctx, c)
	return w.record(&op, offset, err)
}

// grouped returns a unique JSON object that belongs to a random group.
func (w *worker) grouped() string { return fmt.Sprintf(`{"v":%s,%s`, w.value(), w.group()) }

// group picks a random group. It returns the suffix that all JSON values in that group have, such as
// `"g":2}`.
func (w *worker) group() string { return fmt.Sprintf(`"g":%d}`, w.random.IntN(groups)) }

// record adds the write op to the history, with the outcome that err implies. It returns an error if a
// correct store would never respond with err.
func (w *worker) record(op *check.Op, offset uint64, err error) error {
	op.Offset = offset
	if err != nil {
		if op.Outcome, err = w.api.outcome(err); err != nil {
			op.Outcome, op.Offset = check.Unknown, 0
			w.history.Add(*op)
			return fmt.Errorf("%v: %w", op, err)
		}
	}
	switch op.Outcome {
	case check.Unknown, check.Never:
		op.Offset = 0
		time.Sleep(retryPause)
	}
	w.seen = max(w.seen, op.Offset)
	w.history.Add(*op)
	return nil
}

func (w *worker) read(ctx context.Context) error {
	r := &check.Read{Latest: w.random.IntN(2) == 0, AtLeast: prepared}
	if !r.Latest && w.random.IntN(3) > 0 {
		r.AtLeast = max(prepared, w.seen)
	}
	switch w.random.IntN(10) {
	case 0:
		r.Name = check.SQLRows
	case 1:
		r.Prefix = check.VectorName(points, "")
		if w.random.IntN(2) == 0 {
			r.Contains = w.group()
		}
	case 2:
		r.Prefix, r.Contains = docName, w.group()
	case 3:
		r.Name = fmt.Sprintf("%s%d", docName, w.random.IntN(documents))
	case 4:
		r.Name = fmt.Sprintf("ttl%d", w.random.IntN(keys))
	case 5:
		r.Prefix = "k"
	default:
		r.Name = fmt.Sprintf("k%d", w.random.IntN(keys))
	}
	op := check.Op{Client: w.id, Call: w.history.Now(), Outcome: check.Done, Read: r}
	offset, err := w.api.read(ctx, r)
	if err != nil {
		// A failed read is not recorded, because it says nothing about the data. But its error must be one
		// that a correct store can return during a fault.
		if what, unexpected := w.api.outcome(err); unexpected != nil || what == check.Refused {
			return fmt.Errorf("%+v: %w", *r, err)
		}
		time.Sleep(retryPause)
		return nil
	}
	if r.Name != "" {
		w.revisions[r.Name] = r.Saw[r.Name].Revision
	}
	op.Offset = offset
	w.seen = max(w.seen, offset)
	w.history.Add(op)
	return nil
}
