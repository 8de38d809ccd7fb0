package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/corpus"
)

const (
	bystanderRate  = 10   // the requests that each bystander sends per second
	bystanderItems = 1000 // the number of documents, and of vectors

	// liveChangeName names the only bystander that needs the SQL write lock.
	liveChangeName = "live-change"

	// The result of a row loop has 8 MB, which exceeds the buffers of the sockets. The loop reads 4 KB per second,
	// so the node's write blocks for over ten seconds at a time.
	rowLoopName = "row-loop"
	rowLoops    = 4
	loopRows    = 200_000
	rowTime     = 10 * time.Millisecond
)

// A bystander is a user whose requests are cheap. It is a column of the table.
type bystander struct {
	name   string
	writes bool
	// run sends requests until the end of the scene, and returns the calls that count.
	run func(context.Context, *scene) calls
}

func bystanders() []bystander {
	put, get := smallRequests("kissvdb")
	find, text, vector := cheapSearches()
	return []bystander{
		{"get", false, steadily(get)},
		{"put", true, steadily(put)},
		{"get-100KB", false, steadily(newRequest("GET", "/v1/state/large", ""))},
		{"put-20KB", true, steadily(putOfSize("medium", 20_000))},
		{"select", false, steadily(post("/v1/sql/query", `{"sql":"SELECT * FROM items WHERE id = ?","params":[7]}`))},
		{"find", false, steadily(find)},
		{"text", false, steadily(text)},
		{"vector", false, steadily(vector)},
		{"renewal", true, steadily(post("/v1/state/lock/touch", `{"ttl_ms":3600000}`))},
		{"stream", true, followPuts},
		{"live-first", false, openLiveQueries},
		{liveChangeName, true, followLiveQuery},
		{rowLoopName, false, loopOverRows},
	}
}

func cheapSearches() (find, text, vector request) {
	return post("/v1/doc/items/find", `{"filter":{"group":3},"limit":100}`),
		post("/v1/doc/items/search", `{"text":%q,"limit":10}`, corpus.NewGenerator().Question(0)),
		post("/v1/vector/items/search", `{"vector":%s,"k":10}`, randomVector())
}

// bystanderData returns the requests that write the data of the bystanders, and make the node build its indexes.
func bystanderData() []request {
	put, _ := smallRequests("kissvdb")
	find, text, vector := cheapSearches()
	generator := corpus.NewGenerator()
	return slices.Concat(
		[]request{
			put,
			followedTable.create(),
			putOfSize("large", largeBytes),
			newRequest("PUT", "/v1/state/lock", `{"value":"holder","ttl_ms":3600000}`),
			post("/v1/vector/items", `{"dim":%d,"metric":"cosine"}`, dimensions),
		},
		createTable(),
		putDocuments(bystanderItems, func(i int) string {
			return fmt.Sprintf(`{"group":%d,"text":"%-1000.1000s"}`, i%10, generator.Text(i))
		}),
		batches("/v1/vector/items/upsert_batch", `{"items":[%s]}`, bystanderItems, func(i int) string {
			return fmt.Sprintf(`{"id":"%d","vector":%s}`, i, randomVector())
		}),
		[]request{find, text, vector},
	)
}

func valueOfSize(bytes int) string {
	return strings.Join(series(bytes/valueBytes+1, func(int) string { return value() }), "")[:bytes]
}

func putOfSize(key string, bytes int) request {
	return newRequest("PUT", "/v1/state/"+key, `{"value":"`+valueOfSize(bytes)+`"}`)
}

// startBystanders returns a function that waits for the bystanders, and returns their calls by name.
func (s *scene) startBystanders(ctx context.Context, all []bystander) func() map[string]calls {
	results := make([]calls, len(all))
	var running sync.WaitGroup
	for i, b := range all {
		running.Go(func() {
			// The bystanders take turns, so that they do not wait for each other.
			time.Sleep(time.Duration(i) * time.Second / bystanderRate / time.Duration(len(all)))
			results[i] = b.run(ctx, s)
		})
	}
	return func() map[string]calls {
		running.Wait()
		cells := map[string]calls{}
		for i, b := range all {
			results[i].printErrors(b.name)
			cells[b.name] = results[i]
		}
		return cells
	}
}

// sendSteadily sends r at a fixed rate, however many calls are still waiting.
func (s *scene) sendSteadily(ctx context.Context, r request) calls {
	c := s.callers(r)
	c.arrive(ctx, bystanderRate, time.Now(), s.end)
	return c.wait()
}

func steadily(r request) func(context.Context, *scene) calls {
	return func(ctx context.Context, s *scene) calls { return s.sendSteadily(ctx, r).sentSince(s.start) }
}

// followPuts writes a key while a stream follows it. Each call lasts from a put until the arrival of its event.
func followPuts(ctx context.Context, s *scene) calls {
	limited, cancel := context.WithDeadline(ctx, s.cutoff)
	defer cancel()
	var arrivals []time.Time
	follower := s.callers()
	follower.once(1, func() (int, error) {
		return s.get(limited, "/v1/stream?since=0&key_prefix=followed", func(body io.Reader) error {
			lines := bufio.NewScanner(body)
			for lines.Scan() {
				if lines.Text() == "event: state_updated" {
					arrivals = append(arrivals, time.Now())
				}
			}
			return cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
		})
	})
	puts := s.sendSteadily(ctx, putOfSize("followed", valueBytes))
	stream := follower.wait()[0]

	slices.SortFunc(puts, func(a, b call) int { return a.sent.Compare(b.sent) })
	for i, put := range puts {
		switch {
		case put.outcome != succeeded:
		case len(arrivals) == 0:
			puts[i] = call{sent: put.sent, ended: s.cutoff, outcome: stream.outcome, err: stream.err}
		default:
			puts[i].ended = arrivals[0]
			arrivals = arrivals[1:]
		}
	}
	return puts.sentSince(s.start)
}

// loopOverRows returns a call for each row loop, which succeeds if all rows arrive.
func loopOverRows(ctx context.Context, s *scene) calls {
	limited, cancel := context.WithDeadline(ctx, s.cutoff.Add(longPatience))
	defer cancel()
	query := fmt.Sprintf(`{"sql":"SELECT b.id, b.name FROM items a CROSS JOIN items b LIMIT %d","rows":"arrays"}`, loopRows)
	var loops callers
	loops.once(rowLoops, func() (int, error) {
		r, err := http.NewRequestWithContext(limited, "POST", s.target.url()+"/v1/sql/query", strings.NewReader(query))
		if err != nil {
			return 0, err
		}
		r.Header.Set("Accept", "application/x-ndjson")
		return transfer(overHTTP1(), r, s.readRows)
	})
	return loops.wait()
}

// readRows reads slowly until the cutoff. It then reads the rest at once, to learn whether the node has ended the rows.
func (s *scene) readRows(body io.Reader) error {
	rows := 0
	lines := bufio.NewScanner(body)
	for lines.Scan() {
		if bytes.HasPrefix(lines.Bytes(), []byte("[")) {
			rows++
		}
		time.Sleep(min(rowTime, time.Until(s.cutoff)))
	}
	if rows != loopRows {
		return fmt.Errorf("only %d rows have arrived: %w", rows, cmp.Or(lines.Err(), io.EOF))
	}
	return lines.Err()
}
