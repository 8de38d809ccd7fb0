// Package metrics defines the Prometheus metrics of /v1/metrics. Metrics without the kissvdb_ prefix keep
// the names that RustKissVDB uses, so that existing dashboards work.
package metrics

import (
	"net/http"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/kissvdb/kissvdb/node"
)

// A Set holds the metrics that request handlers update. Metrics about the node's state are read at each
// scrape instead.
type Set struct {
	Handler http.Handler

	StatePuts     prometheus.Counter
	StateDeletes  prometheus.Counter
	VectorOps     prometheus.Counter
	SSEClients    prometheus.Gauge
	Gaps          prometheus.Counter
	Replays       prometheus.Counter
	RateLimited   prometheus.Counter
	SQLQueries    prometheus.Counter
	SQLStatements prometheus.Counter
	SearchSeconds prometheus.Histogram
	Live          *Live

	registry *prometheus.Registry
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
}

// New returns the metrics of n and of its memory budget. certificates maps the purpose of each TLS certificate to a
// function that returns its expiry time.
func New(n *node.Node, memory Budget, version string, certificates map[string]func() time.Time) *Set {
	m := &Set{
		StatePuts:    newCounter("state_put_total", "Number of keys written through this node."),
		StateDeletes: newCounter("state_delete_total", "Number of keys deleted through this node."),
		VectorOps: newCounter("vector_ops_total",
			"Number of collections created, points written or deleted, and searches requested through this node."),
		SSEClients: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "sse_clients", Help: "Number of open event streams on this node."}),
		Gaps: newCounter("kissvdb_stream_gaps_total",
			"Number of gaps reported to stream clients because this node no longer retains their events."),
		Replays: newCounter("kissvdb_idempotency_replays_total",
			"Number of writes repeated with the same Idempotency-Key that this node answered with the stored result."),
		RateLimited: newCounter("kissvdb_rate_limited_total",
			"Number of requests refused because they exceeded the rate limit of their token."),
		SQLQueries: newCounter("kissvdb_sql_queries_total", "Number of SQL queries requested on this node."),
		SQLStatements: newCounter("kissvdb_sql_statements_total",
			"Number of SQL write statements executed through this node."),
		SearchSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "kissvdb_vector_search_duration_seconds",
			Help:    "Duration of answered vector searches, including the wait for the requested offset.",
			Buckets: []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 5}}),
		Live: newLive(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kissvdb_http_requests_total",
			Help: "Number of HTTP requests answered, by method, route and status."},
			[]string{"method", "route", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "kissvdb_http_request_duration_seconds", Help: "Duration of HTTP requests, excluding streams.",
			Buckets: []float64{.0001, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30}},
			[]string{"method", "route"}),
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		m.StatePuts, m.StateDeletes, m.VectorOps, m.SSEClients, m.Gaps, m.Replays, m.RateLimited,
		m.SQLQueries, m.SQLStatements, m.requests, m.seconds, m.SearchSeconds,
		m.Live.Connections, m.Live.Runs, m.Live.Audits, m.Live.Missed, m.Live.Wait,
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		nodeCollector{n},
	)
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kissvdb_build_info", Help: "Constant 1, labeled with the versions of KissVDB and Go.",
		ConstLabels: prometheus.Labels{"version": version, "goversion": runtime.Version()},
	}, func() float64 { return 1 }))
	for use, expiry := range certificates {
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name:        "kissvdb_certificate_expiry_timestamp_seconds",
			Help:        "Expiry time of the certificate that this node presents, by use.",
			ConstLabels: prometheus.Labels{"use": use}}, func() float64 { return float64(expiry().Unix()) }))
	}
	registry.MustRegister(queueCollector{n, memory})
	m.registry = registry
	m.Handler = promhttp.HandlerFor(withCollections(registry, n.Vectors.Infos), promhttp.HandlerOpts{})
	return m
}

func newCounter(name, help string) prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
}

// A Route caches the metrics of a route, so that a request need not look them up by label. Each metric is
// created on first use.
type Route struct {
	seconds  func() prometheus.Observer
	requests *prometheus.CounterVec // the route's request counters, labeled by HTTP status
	byStatus sync.Map               // a cache from HTTP status (int) to prometheus.Counter
}

// Route returns the metrics of a route.
func (m *Set) Route(method, pattern string) *Route {
	return &Route{
		seconds:  sync.OnceValue(func() prometheus.Observer { return m.seconds.WithLabelValues(method, pattern) }),
		requests: m.requests.MustCurryWith(prometheus.Labels{"method": method, "route": pattern}),
	}
}

// Observe records the duration of a request.
func (m *Route) Observe(took time.Duration) { m.seconds().Observe(took.Seconds()) }

// Count counts a response with the given HTTP status.
func (m *Route) Count(status int) {
	counter, ok := m.byStatus.Load(status)
	if !ok {
		counter = m.requests.WithLabelValues(strconv.Itoa(status))
		m.byStatus.Store(status, counter)
	}
	counter.(prometheus.Counter).Inc()
}
