package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/node"
)

// queueCollector reads the statistics of the queues in which requests wait for their admission.
type queueCollector struct {
	queues func() map[string]node.QueueStats
}

// Describe implements prometheus.Collector.
func (queueCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c queueCollector) Collect(ch chan<- prometheus.Metric) {
	out := samples(ch)
	for name, q := range c.queues() {
		out.gauge("kissvdb_requests_waiting", float64(q.Waiting),
			"Number of requests that wait for their admission, by queue.", "queue", name)
		out.counter("kissvdb_requests_refused_total", float64(q.Refused),
			"Number of requests that were refused because this node is overloaded, by queue.", "queue", name)
		out.counter("kissvdb_requests_abandoned_total", float64(q.Abandoned),
			"Number of requests whose caller left or whose time ran out because of their wait, by queue.", "queue", name)
	}
}
