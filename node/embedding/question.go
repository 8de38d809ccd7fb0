package embedding

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
)

const (
	// questionTimeout is how long a question waits for the provider.
	questionTimeout = 2 * time.Second
	// checkInterval is how long a node relies on a check of the provider's model.
	checkInterval = time.Minute
)

// modelCheck compares the provider's model with the model of an index, for one checkInterval.
type modelCheck struct {
	began time.Time
	// probing has an element while a question's probe is on its way.
	probing chan struct{}
	// Neither of these is true until the provider has answered a probe.
	same, other atomic.Bool
}

// modelChecks holds the latest check of each index. The zero value is empty.
type modelChecks struct {
	mu      sync.Mutex
	byIndex map[string]*modelCheck
}

// current returns the check that applies to the named index. If it is new, the caller must send the probe and call
// conclude.
func (m *modelChecks) current(name string) (c *modelCheck, isNew bool) {
	isOld := func(_ string, c *modelCheck) bool { return time.Since(c.began) >= checkInterval }
	m.mu.Lock()
	defer m.mu.Unlock()
	if c := m.byIndex[name]; c != nil && !isOld(name, c) {
		return c, false
	}
	if m.byIndex == nil {
		m.byIndex = map[string]*modelCheck{}
	}
	maps.DeleteFunc(m.byIndex, isOld)
	c = &modelCheck{began: time.Now(), probing: make(chan struct{}, 1)}
	c.probing <- struct{}{}
	m.byIndex[name] = c
	return c, true
}

// needsProbe waits for a probe that is on its way, and reports whether the model is still unknown. In that case, the
// caller must send the probe and call conclude.
func (c *modelCheck) needsProbe(ctx context.Context) bool {
	select {
	case c.probing <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	if c.same.Load() || c.other.Load() {
		<-c.probing
		return false
	}
	return true
}

// conclude records the outcome of a request that had the probe.
func (c *modelCheck) conclude(outcome *providerError) {
	c.same.Store(outcome == nil)
	c.other.Store(errors.Is(outcome, errOtherModel))
	<-c.probing
}

// questionVector returns the vector of a question, or nil if the model of x has not made one before ctx ends. It also
// returns nil while the worker reports another model. The worker probes with each batch, so it may know that before
// this node's next check.
func (s *Service) questionVector(ctx context.Context, x *index, text string) []float32 {
	var (
		cluster = s.node.ClusterID()
		last    report
		stored  questionFailure
	)
	err := s.view(ctx, func(v *fsm.View) { last, stored = x.lastReport(v, cluster), x.lastQuestionFailure(v) })
	if err != nil || last.Error == errOtherModel.message {
		return nil
	}
	isImpatient := timeLeft(ctx) < questionTimeout/2
	vector, failure := s.embedQuestion(ctx, x, text)
	// A rejected question says nothing about the provider, and neither does an asker who has left early.
	hasLeft := errors.Is(ctx.Err(), context.Canceled) || ctx.Err() != nil && isImpatient
	if failure == nil || failure.cause != rejected && !hasLeft && last.Error == "" {
		s.noteQuestion(x, stored, failure)
	}
	return vector
}

// embedQuestion returns the vector that the model of x makes of a question.
//
// The first question of each checkInterval takes the probe along. If that request fails, the probe follows the next
// question that the provider answers.
func (s *Service) embedQuestion(ctx context.Context, x *index, text string) ([]float32, *providerError) {
	text = x.Setting.QuestionPrefix + text
	check, isNew := s.checks.current(x.name)
	if isNew {
		vectors, err := s.provider.wakeAndEmbed(ctx, x, text, probeText)
		check.conclude(err)
		if err == nil {
			return vectors[0], nil
		}
		if err.cause != rejected { // Some providers reject two texts, but take one.
			return nil, err
		}
	}
	if check.other.Load() {
		return nil, errOtherModel
	}
	vectors, err := s.provider.wakeAndEmbed(ctx, x, text)
	if err == nil && check.needsProbe(ctx) {
		_, err = s.provider.embed(ctx, x, probeText)
		check.conclude(err)
	}
	switch {
	case err != nil:
		return nil, err
	case check.other.Load():
		return nil, errOtherModel
	case !check.same.Load():
		return nil, transportError(context.DeadlineExceeded) // The probe of another question is still on its way.
	}
	return vectors[0], nil
}
