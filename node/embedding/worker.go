package embedding

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
)

// retryPause is the time after which background work is tried again if the cluster has refused it.
const retryPause = time.Second

var errLeaseLost = errors.New("the lease has expired")

// control is the state of the keys that decide which node does which work.
type control struct {
	offset  uint64
	lease   *state.Item // nil if no node holds the lease
	sources []*source   // without the sources that cannot be decoded
}

func (s *Service) readControl(ctx context.Context) (*control, error) {
	var c control
	var items []*state.Item
	err := s.view(ctx, func(v *fsm.View) {
		c.offset, c.lease = v.Offset, get(v, leaseKey)
		items = slices.Collect(v.State.All(sourcePrefix))
	})
	for _, item := range items {
		if src, err := decodeSource(item); err == nil {
			c.sources = append(c.sources, src)
		}
	}
	return &c, err
}

// awaitChange waits until c may be outdated, or ctx ends.
func (s *Service) awaitChange(ctx context.Context, c *control) error {
	changes := s.subscribe(controlPrefix, c.offset)
	defer changes.Close()
	for {
		batch, err := changes.Next(ctx, 0)
		if err != nil || batch.Gap != nil || len(batch.Events) > 0 {
			return err
		}
	}
}

// subscribe follows the writes and deletes of the keys with the given prefix.
func (s *Service) subscribe(prefix string, after uint64) *event.Subscription {
	// A prefix that was decoded from JSON is UTF-8, so the filter is valid.
	f, _ := event.ParseFilter(event.Params{KeyPrefix: []string{prefix}, Live: true})
	return s.node.Events().Subscribe(after, f, event.Unpaced{})
}

// compete does the work whenever there is some and this node gets the lease, until ctx ends.
func (s *Service) compete(ctx context.Context) {
	for ctx.Err() == nil {
		if err := s.workOrWait(ctx); err != nil && !errors.Is(err, errIdle) {
			task.Sleep(ctx, retryPause)
		}
	}
}

// workOrWait works for the duration of one lease if it is free and there is work. Otherwise it waits for a change.
func (s *Service) workOrWait(ctx context.Context) error {
	c, err := s.readControl(ctx)
	if err != nil {
		return err
	}
	var revision uint64
	if holder, _ := decode[string](c.lease); holder == s.node.ID() {
		revision = c.lease.Revision // A node need not wait for the lease that it had before a restart.
	} else if c.lease != nil {
		return s.awaitChange(ctx, c)
	}
	if c.lease == nil || len(c.sources) == 0 {
		s.orphans.Notify()
		if hasWork, err := s.standBy(ctx, c); !hasWork {
			return err
		}
	}
	l, err := acquire(ctx, s.node, revision, c.sources[0])
	if fault.Is(err, fault.RevisionMismatch) {
		return s.awaitChange(ctx, c)
	}
	if err != nil {
		return err
	}
	w := &worker{Service: s, lease: l, slots: [lanes]*slots{newSlots(), newSlots()}}
	return w.run()
}

// worker runs a builder for each index, as long as its node holds the lease.
type worker struct {
	*Service
	lease *lease
	slots [lanes]*slots

	mu      sync.Mutex
	workEnd time.Time // see workUntil

	running sync.WaitGroup
	stops   map[sourceVersion]context.CancelFunc
}

type sourceVersion struct {
	collection string
	revision   uint64
}

// run returns the reason why the lease has ended.
func (w *worker) run() error {
	w.log.Debug("this node embeds the documents")
	w.working.Store(true)
	w.running.Go(w.lease.keep)
	w.running.Go(w.releaseWhenIdle)
	w.lease.end(w.supervise(w.lease.held))
	w.running.Wait()
	w.working.Store(false)
	cause := context.Cause(w.lease.held)
	if !errors.Is(cause, errIdle) {
		w.log.Info("this node has stopped embedding", "cause", cause)
	}
	return cause
}

func (w *worker) supervise(ctx context.Context) error {
	for {
		c, err := w.readControl(ctx)
		switch {
		case err != nil:
			return err
		case len(c.sources) == 0:
			return errIdle
		case c.lease == nil || c.lease.Revision != w.lease.revision:
			return errLeaseLost
		}
		w.assign(ctx, c.sources)
		w.orphans.Notify()
		if err := w.awaitChange(ctx, c); err != nil {
			return err
		}
	}
}

// assign starts the builders of new and changed sources, and stops those of their previous versions.
func (w *worker) assign(ctx context.Context, sources []*source) {
	previous := w.stops
	w.stops = map[sourceVersion]context.CancelFunc{}
	for _, src := range sources {
		version := sourceVersion{src.Collection, src.revision}
		if w.stops[version] = previous[version]; w.stops[version] == nil {
			w.stops[version] = w.start(ctx, src)
		}
		delete(previous, version)
	}
	for _, stop := range previous {
		stop()
	}
}

func (w *worker) start(ctx context.Context, src *source) context.CancelFunc {
	w.workUntil(time.Now())
	ctx, stop := context.WithCancel(ctx)
	for _, x := range src.indexes() {
		w.running.Go(func() { w.build(ctx, x) })
	}
	return stop
}

// build runs a builder for x until ctx ends, and replaces it whenever it fails.
func (w *worker) build(ctx context.Context, x *index) {
	defer w.orphans.Notify() // The builder may have created its collection after x was dropped.
	const longestPause = 16 * retryPause
	for pause := retryPause; ; pause = min(2*pause, longestPause) {
		began := time.Now()
		err := newBuilder(w, x).run(ctx)
		if time.Since(began) > longestPause {
			pause = retryPause
		}
		if ctx.Err() == nil {
			w.workUntil(time.Now().Add(pause))
		}
		if !task.Sleep(ctx, pause) {
			return
		}
		w.log.Warn("embedding resumes after an error", "collection", x.source.Collection, "error", err)
	}
}

// create creates the vector collection of x.
func (w *worker) create(x *index) error {
	// If somebody has dropped an earlier collection of x, the report on it must not outlive it.
	if err := w.lease.write(x.source, deleteKey(x.reportKey())); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(w.lease.held, writeTimeout)
	defer cancel()
	create := record.VectorCreate{Collection: []byte(x.name), Dim: uint64(len(x.probe)), Metric: record.Cosine}
	if _, err := w.node.Vectors.Create(ctx, create, nil); !fault.Is(err, fault.AlreadyExists) {
		return err
	}
	return nil
}
