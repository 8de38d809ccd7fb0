package clients_test

import (
	"context"
	"io"
	"net/http"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
)

// BenchmarkGet measures the client's overhead over plain net/http.
func BenchmarkGet(b *testing.B) {
	c, err := client.Open(client.Config{Endpoints: []string{url}})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Put(context.Background(), "bench", 1); err != nil {
		b.Fatal(err)
	}
	b.Run("client", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := c.Get(context.Background(), "bench"); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("http", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			res, err := http.Get(url + "/v1/state/bench")
			if err != nil {
				b.Fatal(err)
			}
			if _, err := io.Copy(io.Discard, res.Body); err != nil {
				b.Fatal(err)
			}
			res.Body.Close()
		}
	})
}
