// Package embedding keeps vectors in step with documents, and answers questions with them.
//
// A Setting says how a collection of documents is embedded. Its documents are split into passages, which an
// external provider turns into vectors. The passages of one setting form an index, which consists of an ordinary
// vector collection and ordinary keys. The node that holds a lease reconciles each changed document with the index:
// it compares the two, and writes the difference. An index lags behind, so Ask checks every hit against its document.
//
// The package writes only what a client could write, and apply knows nothing of it.
// docs/decisions/0057-embedding.md gives the reasons for the design.
//
//	service.go                 the Service of a node
//	setting.go, manage.go      a setting; storing, retrying and dropping it
//	status.go                  the progress of an index, as any node can tell it
//	ask.go, score.go           finding and checking the passages for a question; their scores
//	question.go                the vector of a question
//	questionfailure.go         telling the status why questions get no vectors
//	layout.go                  the names and values of everything that is stored
//	split.go, document.go      from a text to passages; the passages of a document
//	difference.go              what an index lacks for a document, and what it has too much
//	worker.go, lease.go        the work of the node that holds the lease; the lease and the writes under it
//	standby.go                 giving up the lease without work, and noticing when it is needed
//	builder.go, drain.go       following the changes for one index; embedding its missing passages
//	queue.go                   the documents that wait for the provider, and their order
//	switch.go, hold.go         when the next index replaces the active index; when it must not
//	memory.go                  the memory that the next index may take
//	provider.go                the provider's protocol
//	embedder.go, batchsize.go  embedding passages in batches; the size of a batch
//	throttle.go                the number of requests at a time, and pauses after failures
//	trial.go                   telling a refused passage from an outage, and embedding it in parts
//	garbage.go                 deletes the indexes that no setting names
package embedding

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node"
)

// Config holds the settings of a Service.
type Config struct {
	// URL is the base of the provider's API. If it is empty, the Service is disabled.
	URL string
	// Disabled, if not empty, explains why URL is empty although the operator has provided one.
	Disabled string
	// APIKey is sent to the provider as the bearer, unless it is empty.
	APIKey string
	// Dial, if not nil, opens the connections to the provider.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// MaxDim is the largest dimension that a new setting may have.
	MaxDim int
	Logger *slog.Logger
}

// Service is a node's part in embedding. Its methods are safe for concurrent use, and their errors are of type
// *fault.Error. Set and Ask must not be called if CheckEnabled fails.
type Service struct {
	node     *node.Node
	provider *provider
	disabled string
	maxDim   int
	log      *slog.Logger

	checks   modelChecks
	outcomes questionOutcomes
	orphans  task.Signal // requests a search for garbage
	loops    *task.Group

	working              atomic.Bool
	questions, wordsOnly atomic.Uint64
}

// Open returns the Service of n, and starts its background work, which writes through n. Only a Service with a provider
// competes for the lease. Close the Service before n is closed.
func Open(cfg Config, n *node.Node) *Service {
	loops := task.NewGroup()
	s := &Service{
		node: n, provider: newProvider(loops, cfg), disabled: cmp.Or(cfg.Disabled, "set EMBED_URL"),
		maxDim: cfg.MaxDim, log: cfg.Logger, orphans: task.NewSignal(), loops: loops,
		outcomes: questionOutcomes{arrived: task.NewSignal(), byIndex: map[string]questionOutcome{}},
	}
	if s.CheckEnabled() == nil {
		s.loops.Go(func() { s.compete(s.loops) })
		s.loops.Go(func() { s.outcomes.arrived.Serve(s.loops, noticeInterval, s.storeQuestionOutcomes) })
	}
	s.loops.Go(func() { s.orphans.Serve(s.loops, retryPause, s.collectGarbage) })
	return s
}

// Close stops the background work and gives up the lease. It may be called more than once.
func (s *Service) Close() {
	s.loops.Cancel()
	s.loops.Wait()
	s.provider.transport.CloseIdleConnections()
}

// CheckEnabled returns an error if this node has no provider.
func (s *Service) CheckEnabled() error {
	if s.provider.base == "" {
		return fault.New(fault.NotEnabled, "embedding is not enabled on this node: %s", s.disabled)
	}
	return nil
}

// Stats describes what a Service has done since Open.
type Stats struct {
	Working   bool   // whether this node holds the lease
	Requests  uint64 // the number of requests to the provider
	Failures  uint64 // the number of those requests that have failed
	Questions uint64 // the number of questions that were answered
	WordsOnly uint64 // the number of those questions that had no vector
}

// Stats returns the current statistics.
func (s *Service) Stats() Stats {
	return Stats{
		Working:  s.working.Load(),
		Requests: s.provider.requests.Load(), Failures: s.provider.failures.Load(),
		Questions: s.questions.Load(), WordsOnly: s.wordsOnly.Load(),
	}
}

// view calls fn with a view of this node's data. Writes wait for fn.
func (s *Service) view(ctx context.Context, fn func(v *fsm.View)) error {
	return s.node.ReadView(ctx, node.Read{}, func(v *fsm.View, _ int64) { fn(v) })
}
