package embedding

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// shownFailures is the length of Progress.Failures.
	shownFailures = 10
	// maxUnreported is the number of events after a report that Status reads. Beyond it, Status compares all documents.
	maxUnreported = 1 << 17
)

// Status describes how a collection is embedded.
type Status struct {
	Progress           // of the active setting
	Next     *Progress `json:"next,omitzero"` // nil unless a switch is pending
	Ready    bool      `json:"ready"`
	Offset   uint64    `json:"-"`
}

// Progress describes the passages of one setting.
type Progress struct {
	Setting
	Passages int       `json:"passages"`
	Queued   int       `json:"queued"` // the number of documents that wait
	Failed   int       `json:"failed"` // the number of passages and whole documents that are set aside
	Failures []Failure `json:"failures,omitempty"`
	Error    string    `json:"error,omitzero"`
	// Held is true if this setting is the next, and has caught up, but would answer far worse than the active setting.
	Held bool `json:"held,omitzero"`

	done       uint64 // the offset up to which all changes are embedded or set aside
	holdReason string // the reason for the hold at the offset done, or ""
}

// Failure says why a document, or a passage of it, is set aside.
type Failure struct {
	ID    string `json:"id"`
	Error string `json:"error"`
}

// Status returns the status of a collection. It is ready if no switch is pending, and all changes up to the offset
// target are embedded or set aside. Zero stands for the offset at which r reads.
func (s *Service) Status(ctx context.Context, collection string, target uint64, r node.Read) (*Status, error) {
	for {
		src, offset, err := s.readSource(ctx, collection, r)
		if err != nil {
			return nil, err
		}
		if target == 0 {
			target = offset
		}
		var status *Status
		err = s.node.Scan(ctx, "status of "+collection, node.Read{Meter: r.Meter}, func(ctx context.Context) (err error) {
			status, err = s.statusOf(ctx, src, target)
			return err
		})
		if err != nil || status != nil {
			return status, err
		}
	}
}

// Statuses returns the status of each embedded collection on this node, as far as it gets until ctx ends.
func (s *Service) Statuses(ctx context.Context) map[string]*Status {
	statuses := map[string]*Status{}
	c, _ := s.readControl(ctx) // A node that cannot read has no sources.
	for _, src := range c.sources {
		if status, _ := s.statusOf(ctx, src, c.offset); status != nil {
			statuses[src.Collection] = status
		}
	}
	return statuses
}

// statusOf returns the status of src, or nil if src has changed in the meantime.
func (s *Service) statusOf(ctx context.Context, src *source, target uint64) (*Status, error) {
	active, err := s.progressOf(ctx, src.Active)
	if err != nil {
		return nil, err
	}
	status := &Status{Progress: *active, Ready: src.Next == nil && active.done >= target}
	if src.Next != nil {
		if status.Next, err = s.progressOf(ctx, src.Next); err != nil {
			return nil, err
		}
		if next := status.Next; next.holdReason != "" {
			next.Held, next.Error = next.done >= target, explainHold(next.holdReason, next.Error)
		}
	}
	current := false
	err = s.view(ctx, func(v *fsm.View) { status.Offset, current = v.Offset, src.isCurrent(v) })
	if !current {
		return nil, err
	}
	return status, nil
}

func (s *Service) progressOf(ctx context.Context, x *index) (*Progress, error) {
	p := &Progress{Setting: x.Setting}
	if err := s.measureQueue(ctx, x, p); err != nil {
		return nil, err
	}
	if short := s.node.Reserves.Shortages(); p.Queued > 0 && (short["memory"] || short["disk"]) {
		p.Error = "the memory or the disk has no room for more passages"
	}
	questions, err := s.readQuestionFailure(ctx, x)
	if err != nil {
		return nil, err
	}
	p.Error = cmp.Or(p.Error, questions.Error)
	// The passages are counted last, so that they include everything up to p.done.
	if err := s.countFailures(ctx, x, p); err != nil {
		return nil, err
	}
	err = s.view(ctx, func(v *fsm.View) {
		if points, ok := v.Vectors.Reader(x.name, v.Offset, v.Time); ok {
			p.Passages = points.Len()
		}
	})
	if err != nil || p.Passages > 0 && x.Setting.TitleField == "" {
		return p, err
	}
	textless, err := s.isTextless(ctx, x)
	if textless {
		p.Error = fmt.Sprintf("no document has text in the fields %s", encode(x.Setting.Fields))
	}
	return p, err
}

// isTextless reports whether the source of x has documents, but none of them has text in the fields of x.
func (s *Service) isTextless(ctx context.Context, x *index) (textless bool, err error) {
	err = s.eachPage(ctx, x.documentPrefix(), func(items []*state.Item) error {
		textless = !slices.ContainsFunc(items, func(item *state.Item) bool { return x.Setting.hasText(item.Value()) })
		if !textless {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		return false, nil
	}
	return textless, err
}

// measureQueue fills in what p says about the queue. A report on an empty queue says nothing about later changes, so
// these are compared here.
func (s *Service) measureQueue(ctx context.Context, x *index, p *Progress) error {
	var (
		cluster   = s.node.ClusterID()
		last      report
		offset    uint64
		documents *doc.Reader
	)
	err := s.view(ctx, func(v *fsm.View) {
		last, offset = x.lastReport(v, cluster), v.Offset
		documents = v.Docs.Reader(x.source.Collection, v.Offset, v.Time)
	})
	p.done, p.Queued, p.Error, p.holdReason = last.Done, last.Queued, last.Error, last.Held
	if err != nil || last.Queued > 0 {
		return err
	}
	if last.Done == 0 {
		p.Queued, err = documents.Count(ctx, nil)
		return err
	}
	waiting, err := s.pendingChanges(ctx, x, last, offset)
	if errors.Is(err, errGap) {
		waiting, err = s.pendingDocuments(ctx, x, last.Done)
	}
	if err != nil {
		return err
	}
	p.done, p.Queued = offset, len(waiting)
	if len(waiting) > 0 {
		p.done = min(offset, waiting[0].done)
	}
	return nil
}

// pendingChanges returns the documents that have changed between a report and the offset to, from the first change on
// that x lacks. It compares every version of a document, because the builder may be about to store one that was
// replaced since. During a hold, every change is pending until the builder has reviewed the hold.
func (s *Service) pendingChanges(ctx context.Context, x *index, last report, to uint64) ([]job, error) {
	if to-last.Done > maxUnreported {
		return nil, errGap
	}
	var waiting jobList
	for cursor := s.node.Events().Cursor(last.Done); cursor.Position() < to && ctx.Err() == nil; {
		batch, err := cursor.Next(ctx, 0)
		if err != nil || batch.Gap != nil {
			return nil, errGap
		}
		for j, e := range x.changesIn(batch) {
			if len(waiting.jobs) > 0 || last.Held != "" || !s.reflects(ctx, x, j.id, e) {
				waiting.add(j)
			}
		}
	}
	return waiting.jobs, ctx.Err()
}

// changesIn yields the writes and deletes of the documents of x in batch.
func (x *index) changesIn(batch event.Batch) iter.Seq2[job, *event.Event] {
	return func(yield func(job, *event.Event) bool) {
		prefix := x.documentPrefix()
		for _, e := range batch.Events {
			id, ok := strings.CutPrefix(string(e.Key), prefix)
			j := job{id: id, done: e.Offset - 1, isBulk: e.TxLast > e.TxFirst}
			if ok && e.Type != record.StateTouched && !yield(j, e) {
				return
			}
		}
	}
}

// reflects reports whether x is known to match the version of a document that e has left.
func (s *Service) reflects(ctx context.Context, x *index, id string, e *event.Event) bool {
	var version *state.Item
	if e.Type == record.StateUpdated {
		version = state.Derived(string(e.Key), string(e.Value))
	}
	_, has, err := s.readHoldings(ctx, x, id)
	return err == nil && x.differenceTo(x.parse(id, version), has, &providerResults{}).isEmpty()
}

// pendingDocuments returns the documents that differ from x, as if they had changed right after the offset done.
func (s *Service) pendingDocuments(ctx context.Context, x *index, done uint64) ([]job, error) {
	var waiting jobList
	err := s.sweep(ctx, x, func(ids []string) error {
		for _, id := range ids {
			d, err := s.compare(ctx, x, id, &providerResults{})
			if err != nil {
				return err
			}
			if !d.isEmpty() {
				waiting.add(job{id: id, done: done})
			}
		}
		return nil
	})
	return waiting.jobs, err
}

func (s *Service) countFailures(ctx context.Context, x *index, p *Progress) error {
	return s.eachPage(ctx, x.failurePrefix(), func(items []*state.Item) error {
		for _, item := range items {
			if f, ok := decode[failure](item); ok && f.Round == x.source.Round {
				p.addFailure(&f)
			}
		}
		return nil
	})
}

func (p *Progress) addFailure(f *failure) {
	p.Failed += max(len(f.Passages), 1)
	if len(p.Failures) < shownFailures {
		p.Failures = append(p.Failures, f.Failure)
	}
	if p.Error == "" {
		p.Error = fmt.Sprintf("document %q: %s", f.ID, f.Error)
	}
}
