package live

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// patience limits the wait for an event, and the pauses of an open transaction.
const patience = time.Minute

// A subscription is a live query that resumes on another connection as the API prescribes. It uses plain HTTP, because
// the clients hide broken connections and unchanged results.
type subscription struct {
	*run
	picked []int // the indexes of its statements in run.queries
	token  string
	offset uint64 // the offset of the latest event on any connection, or of the state at which it was created

	// The remaining fields belong to the current connection. stream is nil if there is no connection.
	stream  *harness.Stream
	cancel  context.CancelFunc
	node    *harness.Member
	results []result
}

// catchUp checks events until s has the latest results, or has ended with an error that persists. It does not wait for
// the victim.
func (s *subscription) catchUp() {
	latest := s.history.latest()
	fails := slices.ContainsFunc(latest.forConnection(s.picked), func(r result) bool { return r.failure != "" })
	for {
		switch {
		case s.stream == nil && fails:
			return
		case s.stream == nil:
			clienttest.WaitFor(s.t, "a live query to resume", s.open)
		case s.node == s.victim || s.diff(latest) == "":
			return
		}
		s.receive()
	}
}

// open connects to a random node, which may be dead or behind.
func (s *subscription) open() (err error) {
	var statements []client.Statement
	for _, i := range s.picked {
		statements = append(statements, s.queries[i].Statement)
	}
	// The number of attempts depends on timing, so they must not draw from the seed's random numbers.
	s.node = s.nodes[rand.IntN(len(s.nodes))]
	s.results = make([]result, len(s.picked))
	ctx, cancel := context.WithCancel(s.t.Context())
	s.cancel = cancel
	query := fmt.Sprint("wait_ms=10&min_offset=", s.offset)
	bearer := *s.node.Client
	bearer.Key = s.token
	s.stream, err = bearer.Live(ctx, query, map[string]any{"statements": statements})
	if f, ok := errors.AsType[*harness.Failure](err); ok && f.Status != http.StatusServiceUnavailable {
		s.checkFailure(f.Message, anyStatement)
	}
	return err
}

func (s *subscription) close() {
	if s.stream != nil {
		s.cancel()
		s.stream.Close()
		s.stream = nil
	}
}

// receive waits for the next event, and checks it.
func (s *subscription) receive() {
	timeout := time.AfterFunc(patience, s.cancel)
	event, err := s.stream.Next()
	switch {
	case !timeout.Stop():
		s.t.Fatalf("the latest state has not arrived from %s: %s", s.node.ID, s.diff(s.history.latest()))
	case err != nil && len(s.nodes) == 1:
		s.t.Fatalf("the connection broke without a fault: %v", err)
	case err != nil:
		s.counts.breaks++
		s.close()
	case event.Type == "result":
		s.checkResults(event.Data)
	case event.Type == "error":
		var failure struct {
			Message   string
			Operation int
		}
		s.must(json.Unmarshal(event.Data, &failure))
		s.checkFailure(failure.Message, failure.Operation)
		s.close()
	default:
		s.t.Fatalf("unexpected event: %s", event.Raw)
	}
}

// checkResults applies the data of a result event, and compares all results with the history.
func (s *subscription) checkResults(data []byte) {
	var event struct {
		Offset  uint64
		Results []*client.Rows
	}
	s.must(json.Unmarshal(data, &event))
	if event.Offset < s.offset {
		s.t.Fatalf("the offset fell from %d to %d on %s", s.offset, event.Offset, s.node.ID)
	}
	s.offset = event.Offset
	previous := slices.Clone(s.results)
	for i, rows := range event.Results {
		if rows == nil {
			continue
		}
		if s.results[i] = s.resultOf(rows); s.results[i] == previous[i] {
			s.t.Fatalf("result %d is unchanged, but not null: %s", i, data)
		}
	}
	if slices.Equal(s.results, previous) {
		s.t.Fatalf("the event changes nothing: %s", data)
	}
	states := s.history.from(s.offset)
	if len(states) == 0 || states[0].offset != s.offset {
		s.t.Fatalf("no transaction has ended at offset %d: %s", s.offset, data)
	}
	if diff := s.diff(states[0]); diff != "" {
		s.t.Fatalf("a result of %s differs from the query at its offset: %s", s.node.ID, diff)
	}
	s.counts.results += len(s.results)
}

// anyStatement stands for the statement of an error that names none.
const anyStatement = -1

// checkFailure checks that the statement with the given index has failed with this message since the latest event.
func (s *subscription) checkFailure(message string, statement int) {
	s.counts.errors++
	for _, state := range s.history.from(s.offset) {
		for i, want := range state.forConnection(s.picked) {
			named := statement == i || statement == anyStatement
			if named && want.failure != "" && strings.HasSuffix(message, want.failure) {
				return
			}
		}
	}
	s.t.Fatalf("%s reports an error that no query has had since offset %d: %s", s.node.ID, s.offset, message)
}

// diff describes the first result of s that differs from want, or returns "".
func (s *subscription) diff(want state) string {
	for i, wanted := range want.forConnection(s.picked) {
		if s.results[i] != wanted {
			return fmt.Sprintf("%v\nlive at offset %d:  %v\nquery at offset %d: %v",
				s.queries[s.picked[i]], s.offset, s.results[i], want.offset, wanted)
		}
	}
	return ""
}
