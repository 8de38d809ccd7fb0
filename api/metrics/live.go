package metrics

import "github.com/prometheus/client_golang/prometheus"

// Live holds the metrics of live queries.
type Live struct {
	Connections prometheus.Gauge
	Runs        prometheus.Counter
	Audits      prometheus.Counter
	Missed      prometheus.Counter
	Wait        prometheus.Histogram
}

func newLive() *Live {
	return &Live{
		Connections: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "kissvdb_sql_live_connections", Help: "Number of open connections of live queries on this node."}),
		Runs: newCounter("kissvdb_sql_live_runs_total", "Number of runs of live queries on this node."),
		Audits: newCounter("kissvdb_sql_live_audits_total",
			"Number of statements of live queries that have run again to confirm that they are unchanged."),
		Missed: newCounter("kissvdb_sql_live_missed_updates_total",
			"Number of audits of live queries that have found a change."),
		Wait: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "kissvdb_sql_live_wait_seconds",
			Help:    "Time that live queries have waited for their turn to run again.",
			Buckets: []float64{.001, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60}}),
	}
}
