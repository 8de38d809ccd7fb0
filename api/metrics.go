package api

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

// metrics are the metrics of /v1/metrics. Those without a prefix have the names of the
// older server, for existing dashboards.
type metrics struct {
	handler http.Handler

	statePuts    prometheus.Counter
	stateDeletes prometheus.Counter
	vectorOps    prometheus.Counter
	sseClients   prometheus.Gauge
	gaps         prometheus.Counter
	replays      prometheus.Counter

	sql sqlMetrics

	searchSeconds prometheus.Histogram

	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	unrouted *route // requests without a matching route
}

// route is a route: what it accepts, what a token needs for it, and its counters, so that
// a request need not look them up by label.
type route struct {
	method, pattern string
	handler         handler
	schema          schema
	grant           grant
	seconds         func() prometheus.Observer // created when it is first used
	byCode          sync.Map                   // int -> prometheus.Counter
}

// writes reports whether the route may change something.
func (to *route) writes() bool {
	return to.grant.write || to.grant.perItem && to.method == http.MethodPost
}

func newMetrics(n *node.Node, version string, certificates map[string]func() time.Time) *metrics {
	m := &metrics{
		statePuts:    newCounter("state_put_total", "Keys written through this node."),
		stateDeletes: newCounter("state_delete_total", "Keys deleted through this node."),
		vectorOps:    newCounter("vector_ops_total", "Collections created, points written or deleted, and searches asked for, through this node."),
		sseClients: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "sse_clients", Help: "Event streams open on this node."}),
		gaps:    newCounter("kissvdb_stream_gaps_total", "Gaps told to stream clients: their events are no longer retained here."),
		replays: newCounter("kissvdb_idempotency_replays_total", "Writes sent again with their Idempotency-Key, and answered through this node as they were before."),
		searchSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "kissvdb_vector_search_duration_seconds", Help: "Time of searches that were answered, waiting for their offset included.",
			Buckets: []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 5}}),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kissvdb_http_requests_total", Help: "Requests answered, by route and status."},
			[]string{"method", "route", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "kissvdb_http_request_duration_seconds", Help: "Time to answer a request, streams excepted.",
			Buckets: []float64{.0001, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30}},
			[]string{"method", "route"}),
	}
	m.sql = newSQLMetrics(n)
	m.unrouted = m.route("", "")
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		m.statePuts, m.stateDeletes, m.vectorOps, m.sseClients, m.gaps, m.replays,
		m.requests, m.seconds, m.searchSeconds,
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		newNodeCollector(n), newVectorCollector(n),
	)
	registry.MustRegister(m.sql.all()...)
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kissvdb_build_info", Help: "1, with the version that runs here.",
		ConstLabels: prometheus.Labels{"version": version, "goversion": runtime.Version()}}, func() float64 { return 1 }))
	for use, expiry := range certificates {
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kissvdb_certificate_expiry_timestamp_seconds", Help: "When the certificate ends that this node shows, by what it is for.",
			ConstLabels: prometheus.Labels{"use": use}}, func() float64 { return float64(expiry().Unix()) }))
	}
	m.handler = promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	return m
}

func newCounter(name, help string) prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
}

func (m *metrics) serve(rw *response, r *http.Request) error {
	m.handler.ServeHTTP(rw, r)
	return nil
}

// route returns the counters of a route.
func (m *metrics) route(method, pattern string) *route {
	return &route{method: method, pattern: pattern, seconds: sync.OnceValue(func() prometheus.Observer {
		return m.seconds.WithLabelValues(method, pattern)
	})}
}

// observe counts a response. The duration of streams is not recorded.
func (m *metrics) observe(rw *response, took time.Duration) {
	to := rw.route
	if to == nil {
		to = m.unrouted
	}
	if !rw.streaming && to != m.unrouted {
		to.seconds().Observe(took.Seconds())
	}
	if counter, ok := to.byCode.Load(rw.status); ok {
		counter.(prometheus.Counter).Inc()
		return
	}
	counter := m.requests.WithLabelValues(to.method, to.pattern, strconv.Itoa(rw.status))
	to.byCode.Store(rw.status, counter)
	counter.Inc()
}
