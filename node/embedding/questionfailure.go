package embedding

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node"
)

// noticeInterval is the shortest time between two writes of a node about the questions of an index.
const noticeInterval = 2 * time.Second

// questionFailure says why the last question got no vector. It is stored, so that the status on every node has it.
type questionFailure struct {
	// Kind changes less often than Error, which may contain a time or the id of a request.
	Kind  string `json:"kind"`
	Error string `json:"error"`
}

// questionOutcomes holds the outcomes that still have to be stored. It is safe for concurrent use.
type questionOutcomes struct {
	arrived task.Signal

	mu      sync.Mutex
	byIndex map[string]questionOutcome
}

type questionOutcome struct {
	index   *index
	failure questionFailure // the zero value stands for a success
}

// noteQuestion arranges for the outcome of a question to be stored, if it differs from the stored outcome.
func (s *Service) noteQuestion(x *index, stored questionFailure, err *providerError) {
	var failure questionFailure
	if err != nil {
		failure.Kind = fmt.Sprint(err.cause, "/", err.status)
		failure.Error = fmt.Sprintf("the last question was ranked by words alone, on the node %s: %v", s.node.ID(), err)
	}
	o := &s.outcomes
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, pending := o.byIndex[x.name]; pending || failure.Kind != stored.Kind {
		o.byIndex[x.name] = questionOutcome{x, failure}
		o.arrived.Notify()
	}
}

// storeQuestionOutcomes logs and stores the pending outcomes. If a write fails, the next question causes another.
func (s *Service) storeQuestionOutcomes(ctx context.Context) {
	s.outcomes.mu.Lock()
	outcomes := s.outcomes.byIndex
	s.outcomes.byIndex = map[string]questionOutcome{}
	s.outcomes.mu.Unlock()
	for _, o := range outcomes {
		x := o.index
		var op node.Operation
		switch stored, err := s.readQuestionFailure(ctx, x); {
		case err != nil || stored.Kind == o.failure.Kind:
			continue
		case o.failure.Kind == "":
			s.log.Info("questions get their vectors again", "collection", x.source.Collection)
			op = deleteKey(x.questionKey())
		default:
			s.log.Warn("questions get no vectors", "collection", x.source.Collection, "error", o.failure.Error)
			op = putKey(x.questionKey(), &o.failure)
		}
		_, _ = transact(ctx, s.node, x.source.check(), op)
	}
}

// retractQuestionFailure deletes the stored failure after the provider has embedded passages.
func (b *builder) retractQuestionFailure(ctx context.Context) {
	if stored, _ := b.readQuestionFailure(ctx, b.index); stored.Kind != "" {
		_ = b.lease.write(b.index.source, deleteKey(b.index.questionKey())) // The next batch tries again.
	}
}

func (s *Service) readQuestionFailure(ctx context.Context, x *index) (stored questionFailure, err error) {
	err = s.view(ctx, func(v *fsm.View) { stored = x.lastQuestionFailure(v) })
	return stored, err
}

// lastQuestionFailure returns the stored failure in v, or the zero value if there is none.
func (x *index) lastQuestionFailure(v *fsm.View) questionFailure {
	stored, _ := decode[questionFailure](get(v, x.questionKey()))
	return stored
}
