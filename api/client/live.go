package client

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/internal/quickjson"
)

const livePath = "/v1/sql/live"

// maxLiveLag is how far the loop over a live query may fall behind. The node cannot skip the results that wait in the
// network's buffers, so the client then opens another connection, which begins with the current result.
const maxLiveLag = time.Second

// Live is the result of a live query at one offset.
type Live struct {
	Offset uint64
	Rows
}

// LiveResults holds the results of several live queries at one offset.
type LiveResults struct {
	Offset uint64
	// Results has an element for each statement. An unchanged result shares its memory with the previous
	// iteration, so the rows must not be modified.
	Results []Rows
}

// LiveQuery yields the rows of a read-only statement, and yields them again when they have changed, until ctx is
// done or the loop exits:
//
//	for live, err := range c.LiveQuery(ctx, "SELECT state, count(*) n FROM orders GROUP BY state") {
//		if err != nil {
//			return err
//		}
//		err = live.Decode(&totals)
//		...
//	}
//
// The rows equal the result of [Client.Query] at the offset. States may be skipped, but the latest always arrives.
// A live query fails over and renews its token as [Client.View] does, and then yields the current rows, even if
// they have not changed. It ends only with an error, which is [ErrNotFound] if the nodes are too old.
func (c *Client) LiveQuery(ctx context.Context, sql string, params ...any) iter.Seq2[*Live, error] {
	return func(yield func(*Live, error) bool) {
		for all, err := range c.LiveAll(ctx, Statement{sql, params}) {
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(&Live{Offset: all.Offset, Rows: all.Results[0]}, nil) {
				return
			}
		}
	}
}

// LiveAll is like [Client.LiveQuery], for up to 16 statements on one connection. Each iteration has all results,
// at the same offset.
func (c *Client) LiveAll(ctx context.Context, statements ...Statement) iter.Seq2[*LiveResults, error] {
	return func(yield func(*LiveResults, error) bool) {
		r, err := c.sqlRequest(read, sqlBody{Statements: append([]Statement{}, statements...)})
		if err == nil {
			results := make([]Rows, len(statements))
			err = c.subscribe(ctx, &liveFeed{Client: c, body: r.body, results: results, yield: yield})
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

// A liveFeed is the feed of one LiveAll iteration.
type liveFeed struct {
	*Client
	body  []byte
	yield func(*LiveResults, error) bool

	header  http.Header // the response header of the current connection
	results []Rows      // the latest result of each statement
	offset  uint64      // the offset of the latest event
	cluster string      // the id of the cluster that offset belongs to

	// lag estimates how long the next result has been waiting. It grows while the loop's body runs, and shrinks while
	// the loop waits.
	lag   time.Duration
	asked time.Time // when the loop began to wait for the next result
}

func (l *liveFeed) reached() uint64 { return l.offset }

func (*liveFeed) idleTimeout() time.Duration { return streamIdleTimeout }

func (l *liveFeed) nextRequest() (*request, error) {
	minOffset := l.requiredOffset()
	if l.cluster == l.session.clusterID() { // The offsets of another cluster do not carry over.
		minOffset = max(minOffset, l.offset)
	}
	query := url.Values{
		"min_offset": {strconv.FormatUint(minOffset, 10)},
		"wait_ms":    {strconv.FormatInt(staleWait.Milliseconds(), 10)},
	}
	if l.linearizable {
		query.Set("consistency", "linearizable")
	}
	return &request{kind: read, method: http.MethodPost, path: livePath, query: query, body: l.body}, nil
}

func (l *liveFeed) opened(head *response, _ string) error {
	if head.header.Get("Kiss-Cluster") == "" {
		return errNoCluster
	}
	l.header = head.header
	l.lag = 0
	return nil
}

func (l *liveFeed) deliver(f *frame) error {
	if f.event == "error" {
		err := responseError(&response{status: http.StatusBadRequest, header: l.header, body: f.data})
		switch err.Code {
		case ErrUnauthorized:
			err.Status = http.StatusUnauthorized
		case ErrForbidden:
			err.Status = http.StatusForbidden
		}
		return err
	}
	if f.event != "result" {
		return nil // Ignore an unknown event from a newer server.
	}
	received := time.Now()
	var event struct {
		Offset  uint64
		Results []*Rows // nil if unchanged
	}
	if err := quickjson.Unmarshal(f.data, &event); err != nil {
		return fmt.Errorf("%w: result: %w", errFrame, err)
	}
	if len(event.Results) != len(l.results) {
		return fmt.Errorf("%w: %d results for %d statements", errFrame, len(event.Results), len(l.results))
	}
	// Even a dropped result counts, so that no later connection begins with an earlier one.
	l.offset, l.cluster = event.Offset, l.header.Get("Kiss-Cluster")
	l.lag = max(0, l.lag-received.Sub(l.asked))
	if l.lag > maxLiveLag {
		return errReopen
	}
	for i, rows := range event.Results {
		if rows != nil {
			l.results[i] = *rows
		}
	}
	l.session.observe(l.cluster, l.offset)
	if !l.yield(&LiveResults{Offset: l.offset, Results: slices.Clone(l.results)}, nil) {
		return errStopped
	}
	l.asked = time.Now()
	l.lag += l.asked.Sub(received)
	return nil
}
