package metrics

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/node/embedding"
)

// statusTimeout is how long a scrape may spend on the embedded collections.
const statusTimeout = 2 * time.Second

// WatchEmbedding adds the metrics about embedded collections, unless service is disabled.
func (m *Set) WatchEmbedding(service *embedding.Service) {
	if service.CheckEnabled() == nil {
		m.registry.MustRegister(embeddingCollector{service})
	}
}

type embeddingCollector struct{ service *embedding.Service }

// Describe implements prometheus.Collector.
func (embeddingCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c embeddingCollector) Collect(ch chan<- prometheus.Metric) {
	out, stats := samples(ch), c.service.Stats()
	out.gauge("kissvdb_embed_worker", boolValue(stats.Working), "1 if this node embeds the documents for the cluster.")
	out.counter("kissvdb_embed_requests_total", float64(stats.Requests),
		"Number of requests that this node has sent to the provider of embeddings.")
	out.counter("kissvdb_embed_request_failures_total", float64(stats.Failures),
		"Number of requests to the provider of embeddings that have failed.")
	out.counter("kissvdb_ask_questions_total", float64(stats.Questions), "Number of questions that this node has answered.")
	out.counter("kissvdb_ask_words_only_total", float64(stats.WordsOnly),
		"Number of questions that this node has answered by words alone, because the provider has failed.")

	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	for name, status := range c.service.Statuses(ctx) {
		passages, queued, failed := status.Passages, status.Queued, status.Failed
		if next := status.Next; next != nil {
			passages, queued, failed = passages+next.Passages, queued+next.Queued, failed+next.Failed
		}
		out.gauge("kissvdb_embed_passages", float64(passages),
			"Number of embedded passages, by collection.", "collection", name)
		out.gauge("kissvdb_embed_queued", float64(queued),
			"Number of documents that wait to be embedded, by collection.", "collection", name)
		out.gauge("kissvdb_embed_failed", float64(failed),
			"Number of passages and documents that are set aside, by collection.", "collection", name)
	}
}
