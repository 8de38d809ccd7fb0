// Package bench generates HTTP load on a running cluster and measures throughput and latency. It uses only
// the public API.
package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"
)

// These are the values of Config.Op.
const (
	OpPut    = "put"
	OpGet    = "get"
	OpMixed  = "mixed" // sends gets and puts in equal proportion
	OpStream = "stream"
	OpIngest = "ingest" // writes batches of vectors
	OpSearch = "search" // searches for the nearest vectors
	OpTx     = "tx"     // writes to every data model in each transaction

	OpSQLInsert = "sql-insert" // inserts one row per request
	OpSQLSelect = "sql-select" // selects one row per request by primary key
)

// The values of Config.To.
const (
	ToLeader = "leader"
	ToAll    = "all"
)

// requestTimeout is how long one request may take before it is an error.
const requestTimeout = 15 * time.Second

// Config describes the load to generate and the cluster to send it to.
type Config struct {
	Endpoints []string // URLs of nodes; Run finds the leader through them
	Key       string   // the API key, or empty if the cluster requires none
	// Dial, if not nil, opens the connections.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	Op   string
	// To selects the nodes that receive the requests or serve the streams: ToLeader or ToAll.
	To string
	// Consistency is the consistency level of reads: "local" or "linearizable".
	Consistency string
	// Clients is the number of concurrent connections. Each has one request in flight.
	Clients int
	WarmUp  time.Duration
	// Duration is how long to measure after the warm-up.
	Duration   time.Duration
	ValueBytes int
	Keys       int
	// Rate is the number of writes per second for OpStream. Zero leaves the streams idle.
	Rate       int
	Vectors    Vectors
	Idempotent bool  // gives each put an Idempotency-Key
	PIDs       []int // server processes on this machine whose processor time is measured
}

// Vectors configures the vector collection and the requests of OpIngest and OpSearch.
type Vectors struct {
	Collection string
	// Data is the common path prefix of the files of a data set. If it is empty, Config.Keys random vectors
	// are used.
	Data   string
	Dim    int  // the dimension of random vectors
	Batch  int  // the number of vectors per write request
	Base64 bool // sends vectors as base64 instead of numbers
	// SkipLoad makes OpSearch use the vectors that are already in the collection.
	SkipLoad bool
	// Settle is how long OpSearch waits for the index to be built after loading.
	Settle time.Duration
	// K is the number of hits per search.
	K int
	// Ef is the number of candidates per search. Zero lets the node choose.
	Ef int
	// Selectivity is the fraction of the vectors that the search filter matches. A value of 1 means no
	// filter.
	Selectivity float64
}

// Report is the result of a benchmark run.
type Report struct {
	Op      string
	Elapsed time.Duration
	Done    uint64 // requests that succeeded, or events that were delivered
	Missed  uint64 // reads of a key or row that does not exist
	Failed  uint64
	Failure string // the error message of the first failed request

	P50, P90, P99, Max time.Duration

	got uint64 // items found or written by the requests that succeeded

	// Server and Client are the CPU time used during the measurement. They are set only if Config.PIDs is
	// not empty.
	Server time.Duration // the total CPU time of the server processes
	Client time.Duration // the CPU time of this process

	// The following fields are set only by vector benchmarks.
	Vectors uint64        // the number of vectors written
	Search  *SearchReport // nil unless Op is OpSearch

	// The following fields are set only by OpStream.
	Streams int
	Writes  uint64 // writes that were acknowledged during the measurement
	Missing uint64 // events of acknowledged writes that were not delivered
	Doubled uint64 // events that were delivered again
}

// SearchReport describes the loading of the vectors, and the recall of the searches.
type SearchReport struct {
	Load      *Report       // the report on loading the vectors, or nil with SkipLoad
	Count     uint64        // the number of vectors in the collection
	Unindexed uint64        // vectors not yet indexed when the measurement began
	Settled   time.Duration // how long indexing took after loading
	K         int
	// Recall is the fraction of the K true nearest neighbors that a search found, averaged over the
	// queries.
	Recall float64
	// Queries is the number of queries used to measure Recall. It is zero if the data set has no ground
	// truth.
	Queries int
}

// Run runs the benchmark that cfg describes. It stops early if ctx ends.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	if _, err := startUsage(cfg.PIDs); err != nil {
		return nil, err
	}
	targets, err := findTargets(cfg)
	if err != nil {
		return nil, err
	}
	switch cfg.Op {
	case OpStream:
		return runStreams(ctx, cfg, targets)
	case OpIngest:
		return runIngest(ctx, cfg, targets)
	case OpSearch:
		return runSearch(ctx, cfg, targets)
	case OpSQLInsert, OpSQLSelect:
		return runSQL(ctx, cfg, targets)
	case OpTx:
		return runTx(ctx, cfg, targets)
	}
	return runLoad(ctx, cfg, targets)
}

// targets holds the cluster's leader and the nodes to which the benchmark sends its load.
type targets struct {
	leader target
	used   []target
}

func findTargets(cfg Config) (targets, error) {
	var found targets
	for _, endpoint := range cfg.Endpoints {
		address, err := addressOf(endpoint)
		if err != nil {
			return found, err
		}
		found.used = append(found.used, cfg.target(address))
	}
	leader, err := findLeader(found.used)
	if err != nil {
		return found, err
	}
	found.leader = cfg.target(leader)
	if cfg.To == ToLeader {
		found.used = []target{found.leader}
	}
	return found, nil
}

func (cfg *Config) target(address string) target {
	t := newTarget(address, cfg.Key)
	if cfg.Dial != nil {
		t.dial = cfg.Dial
	}
	return t
}

// addressOf returns the host:port of an endpoint that is written as http://host:port or host:port.
func addressOf(endpoint string) (string, error) {
	if !strings.Contains(endpoint, "://") {
		endpoint = "http://" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" || u.Port() == "" {
		return "", fmt.Errorf("endpoint %q is not http://HOST:PORT", endpoint)
	}
	return u.Host, nil
}

// findLeader asks the nodes, one after the other, for the leader's address.
func findLeader(nodes []target) (string, error) {
	err := errors.New("no endpoint")
	for _, node := range nodes {
		var address string
		if address, err = fetchLeader(node); err == nil {
			return address, nil
		}
	}
	return "", fmt.Errorf("find the leader: %w", err)
}

func fetchLeader(node target) (string, error) {
	c := newConn(node, requestTimeout)
	defer c.close()
	status, response, err := c.do("GET", "/v1/cluster", nil)
	if err != nil {
		return "", err
	}
	if status != 200 {
		return "", fmt.Errorf("GET /v1/cluster on %s: %d %s", node.address, status, response)
	}
	var view struct {
		Leader  *string
		Members []struct{ ID, URL string }
	}
	if err := json.Unmarshal(response, &view); err != nil {
		return "", fmt.Errorf("GET /v1/cluster on %s: %w", node.address, err)
	}
	for _, member := range view.Members {
		if view.Leader != nil && member.ID == *view.Leader {
			return addressOf(member.URL)
		}
	}
	return "", errors.New("the cluster has no leader")
}
