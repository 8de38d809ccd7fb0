package live

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
)

const (
	// maxBytes limits the results of a connection together.
	maxBytes = 1 << 20
	// tooLarge is the message with which a live query refuses too many rows or bytes.
	tooLarge = "the results of a live query may have 10000 rows each and 1 MiB together: " +
		"ask for fewer columns, or for fewer rows with LIMIT"
	// tooLargeForQuery begins the message of an ordinary query for such a result. Other errors have the code
	// SQLITE_TOOBIG too.
	tooLargeForQuery = "the query returns more than 10000 rows or 4 MiB"
)

// A result has either the columns and rows of a query as JSON, or the message of its error. The JSON is as long as in an
// event.
type result struct{ rows, failure string }

// A state has the result of every query of a run at one offset.
type state struct {
	offset  uint64
	results []result
}

// forConnection returns the results that a connection with the given queries must get. The query whose result exceeds
// maxBytes, together with the results before it, fails.
func (s state) forConnection(queries []int) []result {
	results := make([]result, len(queries))
	room := maxBytes
	for i, query := range queries {
		results[i] = s.results[query]
		size := len(results[i].rows)
		if 0 <= room && room < size {
			results[i] = result{failure: tooLarge}
		}
		room -= size
	}
	return results
}

// A history has a state for each offset at which a transaction has ended, in ascending order.
type history []state

func (h history) latest() state { return h[len(h)-1] }

// from returns the states at offset and after it.
func (h history) from(offset uint64) history {
	if i := slices.IndexFunc(h, func(s state) bool { return s.offset >= offset }); i >= 0 {
		return h[i:]
	}
	return nil
}

// observe runs all queries as ordinary queries, and adds their results to the history. It must follow every write.
func (r *run) observe() {
	db := r.healthy()
	results := make([]result, len(r.queries))
	for i, query := range r.queries {
		results[i] = r.evaluate(db, query)
	}
	r.history = append(r.history, state{r.db.Offset(), results})
}

func (r *run) resultOf(rows *client.Rows) result {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	r.must(encoder.Encode(rows))
	return result{rows: strings.TrimSuffix(text.String(), "\n")}
}
