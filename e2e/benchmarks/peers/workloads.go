package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/kissvdb/kissvdb/e2e/harness/corpus"
)

// These sizes make a request take 5 to 20 ms of processor time. With cheaper requests, the generator would
// take much of the processors from the nodes.
const (
	tableRows   = 60_000
	updatedRows = 300
	documents   = 20_000
	orderLines  = 4
	texts       = 50_000
	questions   = 8 // the number of the corpus's questions that make up one search
	vectors     = 20_000
	dimensions  = 16
	rangeKeys   = 10_000
	hugeBytes   = 512 << 10
	hugeKeys    = 8

	// variants is the number of different requests in a workload. It is no multiple of the number of nodes.
	variants = 64
	// batchSize is the number of items in a request that loads data. It is etcd's limit for a transaction.
	batchSize = 125
)

// A workload is a kind of expensive request to one product.
type workload struct {
	name, product string
	// requests returns the requests that load the data, in their order, and those that are measured.
	requests func() (setup, measured []request)
}

func workloads() []workload {
	return []workload{
		{"sql-update", "kissvdb", sqlUpdates},
		{"sql-query", "kissvdb", sqlQueries},
		{"find", "kissvdb", finds},
		{"text", "kissvdb", textSearches},
		{"vector", "kissvdb", vectorSearches},
		{"large-put", "kissvdb", hugePuts},
		{"large-put", "etcd", etcdHugePuts},
		{"range", "etcd", etcdSortedRanges},
	}
}

// smallRequests returns the put and the get that are sent beside a workload.
func smallRequests(product string) (put, get request) {
	if product == "etcd" {
		return post("/v3/kv/put", `{"key":%q,"value":%q}`, encoded("small"), encoded(value())),
			post("/v3/kv/range", `{"key":%q,"serializable":true}`, encoded("small"))
	}
	return newRequest("PUT", "/v1/state/small", `{"value":"`+value()+`"}`), newRequest("GET", "/v1/state/small", "")
}

func post(path, format string, args ...any) request {
	return newRequest("POST", path, fmt.Sprintf(format, args...))
}

func series[T any](n int, f func(int) T) []T {
	all := make([]T, n)
	for i := range all {
		all[i] = f(i)
	}
	return all
}

// batches returns the requests that load n items. The format has a verb for the items of one request.
func batches(path, format string, n int, item func(int) string) []request {
	return series(n/batchSize, func(batch int) request {
		items := series(batchSize, func(i int) string { return item(batch*batchSize + i) })
		return post(path, format, strings.Join(items, ","))
	})
}

func createTable() []request {
	return []request{
		post("/v1/sql/exec", `{"sql":"CREATE TABLE items (id INTEGER PRIMARY KEY, n INTEGER, name TEXT)"}`),
		post("/v1/sql/exec", `{"sql":"WITH RECURSIVE ids(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM ids LIMIT %d) `+
			`INSERT INTO items SELECT id, 0, 'the item with the number ' || id FROM ids"}`, tableRows),
	}
}

func sqlUpdates() (setup, measured []request) {
	return createTable(), series(variants, func(i int) request {
		return post("/v1/sql/exec", `{"sql":"UPDATE items SET n = n + 1 WHERE id > ? AND id <= ?","params":[%d,%d]}`,
			i*updatedRows, (i+1)*updatedRows)
	})
}

func sqlQueries() (setup, measured []request) {
	return createTable(), series(variants, func(i int) request {
		return post("/v1/sql/query", `{"sql":"SELECT count(*) FROM items WHERE name LIKE ?","params":["%%%d%%"]}`, i)
	})
}

func putDocuments(n int, document func(int) string) []request {
	return batches("/v1/tx", `{"operations":[%s]}`, n, func(i int) string {
		return fmt.Sprintf(`{"op":"doc.put","collection":"items","id":"%d","doc":%s}`, i, document(i))
	})
}

// order returns an object for orderFilter. All lines differ, because an index tests equal values only once.
func order(number int) string {
	lines := series(orderLines, func(i int) string {
		return fmt.Sprintf(`{"order":%d,"item":%d,"count":%d}`, number, rand.IntN(variants), i)
	})
	return `{"lines":[` + strings.Join(lines, ",") + `]}`
}

// orderFilter returns a filter that must examine every line of every order.
func orderFilter(item int) string {
	return fmt.Sprintf(`{"lines":{"$elemMatch":{"item":%d,"count":{"$gt":1}}}}`, item)
}

func finds() (setup, measured []request) {
	return putDocuments(documents, order), series(variants, func(i int) request {
		return post("/v1/doc/items/find", `{"filter":%s,"limit":10,"count":true}`, orderFilter(i))
	})
}

func textSearches() (setup, measured []request) {
	generator := corpus.NewGenerator()
	setup = putDocuments(texts, func(i int) string { return fmt.Sprintf(`{"text":%q}`, generator.Text(i)) })
	return setup, series(variants, func(i int) request {
		words := series(questions, func(j int) string { return generator.Question(i*questions + j) })
		return post("/v1/doc/items/search", `{"text":%q,"limit":50,"highlight":true}`, strings.Join(words, " "))
	})
}

func randomVector() []byte {
	vector, _ := json.Marshal(series(dimensions, func(int) int { return rand.IntN(200) - 100 })) // Integers always encode.
	return vector
}

func vectorSearches() (setup, measured []request) {
	setup = []request{post("/v1/vector/items", `{"dim":%d,"metric":"cosine"}`, dimensions)}
	setup = append(setup, batches("/v1/vector/items/upsert_batch", `{"items":[%s]}`, vectors, func(i int) string {
		return fmt.Sprintf(`{"id":"%d","vector":%s,"meta":%s}`, i, randomVector(), order(i))
	})...)
	return setup, series(variants, func(i int) request {
		return post("/v1/vector/items/search", `{"vector":%s,"k":10,"exact":true,"filter":%s}`, randomVector(), orderFilter(i))
	})
}

func hugeValue() string {
	return strings.Join(series(hugeBytes/valueBytes, func(int) string { return value() }), "")
}

func hugePuts() (setup, measured []request) {
	return nil, series(hugeKeys, func(i int) request {
		return newRequest("PUT", "/v1/state/"+key(i), `{"value":"`+hugeValue()+`"}`)
	})
}

func etcdHugePuts() (setup, measured []request) {
	return nil, series(hugeKeys, func(i int) request {
		return post("/v3/kv/put", `{"key":"%s","value":"%s"}`, encoded(key(i)), encoded(hugeValue()))
	})
}

func etcdSortedRanges() (setup, measured []request) {
	setup = batches("/v3/kv/txn", `{"success":[%s]}`, rangeKeys, func(i int) string {
		return fmt.Sprintf(`{"request_put":{"key":%q,"value":%q}}`, encoded(key(i)), encoded(value()[:16]))
	})
	return setup, []request{post("/v3/kv/range",
		`{"key":%q,"range_end":%q,"limit":10,"sort_order":"DESCEND","sort_target":"VALUE","serializable":true}`,
		encoded(key(0)), encoded(key(rangeKeys)))}
}
