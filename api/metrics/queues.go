package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/node"
)

// queueCollector reads the statistics of the queues in which requests wait for their admission.
type queueCollector struct {
	node   *node.Node
	memory Budget
}

// Budget is the memory budget of requests.
type Budget interface {
	Stats() node.QueueStats
	// Ended returns the number of stalled transfers that were ended.
	Ended() uint64
}

// Describe implements prometheus.Collector.
func (queueCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c queueCollector) Collect(ch chan<- prometheus.Metric) {
	out := samples(ch)
	queues, memory := c.node.Queues(), c.memory.Stats()
	queues["memory"] = memory
	out.gauge("kissvdb_request_memory_bytes", float64(memory.Used),
		"Memory that is charged to large request bodies, responses and the buffers of streams.")
	out.gauge("kissvdb_request_memory_limit_bytes", float64(memory.Capacity),
		"Memory budget for large request bodies, responses and the buffers of streams.")
	out.counter("kissvdb_stalled_transfers_ended_total", float64(c.memory.Ended()),
		"Number of transfers that were ended because their client stalled while others needed the memory.")
	for name, q := range queues {
		out.gauge("kissvdb_requests_waiting", float64(q.Waiting),
			"Number of requests that wait for their admission, by queue.", "queue", name)
		out.counter("kissvdb_requests_refused_total", float64(q.Refused),
			"Number of requests that were refused because this node is overloaded, by queue.", "queue", name)
		out.counter("kissvdb_requests_abandoned_total", float64(q.Abandoned),
			"Number of requests whose caller left or whose time ran out because of the load, by queue.", "queue", name)
	}
}
