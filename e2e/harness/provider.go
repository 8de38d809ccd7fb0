package harness

import (
	"net/http/httptest"
	"testing"

	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

// ServeProvider starts a provider of embeddings, and returns it with its URL.
func ServeProvider(t testing.TB, dimensions int) (*embeddingtest.Provider, string) {
	provider := embeddingtest.New(dimensions)
	server := httptest.NewServer(provider)
	t.Cleanup(server.Close)
	return provider, server.URL
}
