package commands

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/bench"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Bench measures a running cluster.
type Bench struct {
	Endpoints   string          `env:"KISSVDB_ENDPOINTS" default:"http://127.0.0.1:9917" placeholder:"URL,..." help:"URLs of nodes of the cluster."`
	APIKey      settings.Secret `env:"RUSTKISS_API_KEY,API_KEY,KISSVDB_API_KEY" placeholder:"KEY" help:"Key of the API."`
	Op          string          `enum:"put,get,mixed,stream,ingest,search,tx,sql-insert,sql-select" default:"put" help:"What to measure: put, get, mixed, stream, ingest (write vectors), search (vectors), tx (transactions over all models), sql-insert or sql-select."`
	To          string          `enum:"leader,all" default:"leader" help:"Where to send requests or open streams: to the leader, or to all endpoints in turn."`
	Consistency string          `enum:"local,linearizable" default:"local" help:"Consistency of reads: local or linearizable."`
	Clients     int64           `default:"64" max:"100000" help:"Number of connections. Each has one request at a time, or one stream."`
	Duration    time.Duration   `default:"5s" help:"How long to measure, after the warm-up."`
	WarmUp      time.Duration   `default:"1s" help:"How long to send requests before measuring."`
	ValueBytes  int64           `default:"256" max:"16777216" help:"Size of a value in bytes."`
	Keys        int64           `default:"100000" max:"99999999" help:"Number of different keys or vectors. For get, mixed, search and sql-select they are written first. They are not deleted."`
	Rate        int64           `default:"200" min:"0" max:"100000" help:"Writes per second while measuring streams; 0 leaves the streams idle."`
	Idempotent  bool            `help:"Give each put an Idempotency-Key."`
	PID         []int           `name:"pid" placeholder:"PID" help:"Show the processor time of these server processes on this machine (Linux)."`

	Collection  string        `default:"bench" help:"Collection for the vectors. It is created if necessary."`
	Data        string        `placeholder:"DIR/SET" help:"Use the vectors in SET.base.vf32, SET.query.vf32 and SET.truth.vgt instead of random ones. A search then shows the recall."`
	Dim         int64         `default:"384" max:"65536" help:"Dimension of random vectors."`
	Batch       int64         `default:"128" max:"4096" help:"Vectors per write. The nodes limit this number and the size of a request."`
	Base64      bool          `name:"base64" help:"Send vectors as base64 instead of numbers."`
	SkipLoad    bool          `help:"Search without writing the vectors first, because they already exist."`
	Settle      time.Duration `default:"5m" help:"How long to wait for the search index before searches are measured."`
	K           int64         `name:"k" default:"10" max:"4096" help:"Hits per search."`
	Ef          int64         `min:"0" max:"65536" default:"0" help:"Candidates per search; 0 lets the node choose."`
	Selectivity float64       `default:"1" help:"Fraction of the vectors that match the filter, such as 0.01; 1 searches without a filter."`
}

// Help returns the long text of --help.
func (*Bench) Help() string {
	return "Writes its own keys and collections, and does not delete them. Example:\n\n" +
		"  kissvdb bench --op put --clients 64 --duration 10s"
}

// Run runs the benchmark and prints its report. It fails if no request succeeded, or if a stream lost or
// repeated an event.
func (c *Bench) Run(ctx context.Context, p *Program) error {
	switch {
	case c.Duration <= 0:
		return usage.Invalid("--duration", "must be above zero")
	case !(c.Selectivity > 0 && c.Selectivity <= 1):
		return usage.Invalid("--selectivity", "must be above 0 and at most 1")
	}
	endpoints, err := settings.ParseEndpoints(c.Endpoints, nil)
	if err != nil {
		// This is not a usage error, so that the exit code stays 1 for compatibility with version 0.1.
		return fmt.Errorf("--endpoints: %w", err)
	}
	if len(endpoints) == 1 {
		endpoints[0] = devFallback(endpoints[0])
	}
	var dial dialer
	target := Target{Endpoint: settings.Endpoint{APIKey: c.APIKey}}
	if dev := target.devAccess(endpoints); dev != nil {
		c.APIKey, dial = dev.apiKey, dev.dial
	}
	report, err := bench.Run(ctx, bench.Config{
		Endpoints:   endpoints,
		Key:         string(c.APIKey),
		Dial:        dial,
		Op:          c.Op,
		To:          c.To,
		Consistency: c.Consistency,
		Clients:     int(c.Clients),
		WarmUp:      c.WarmUp,
		Duration:    c.Duration,
		ValueBytes:  int(c.ValueBytes),
		Keys:        int(c.Keys),
		Rate:        int(c.Rate),
		Idempotent:  c.Idempotent,
		PIDs:        c.PID,
		Vectors: bench.Vectors{
			Collection:  c.Collection,
			Data:        c.Data,
			Dim:         int(c.Dim),
			Batch:       int(c.Batch),
			Base64:      c.Base64,
			SkipLoad:    c.SkipLoad,
			Settle:      c.Settle,
			K:           int(c.K),
			Ef:          int(c.Ef),
			Selectivity: c.Selectivity,
		},
	})
	if err != nil {
		return err
	}
	if err := report.Print(p.Stdout); err != nil {
		return err
	}
	switch {
	case report.Done == 0 && c.Op != bench.OpStream:
		return errors.New("no request succeeded")
	case report.Missing+report.Doubled > 0:
		return errors.New("events were lost or duplicated")
	}
	return nil
}
