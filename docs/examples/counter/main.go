// Command counter increments a key ten times per second and prints each value
// with its latency. It connects to the nodes of `kissvdb dev`:
//
//	go run ./docs/examples/counter
//
// Stop any node with kill -9 and restart it: the counter continues and skips no
// number.
package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := count(ctx); err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func count(ctx context.Context) error {
	c, err := client.Open(client.Config{
		Endpoints: []string{"http://127.0.0.1:9917", "http://127.0.0.1:9927", "http://127.0.0.1:9937"},
		APIKey:    cmp.Or(os.Getenv("RUSTKISS_API_KEY"), os.Getenv("KISSVDB_API_KEY")),
	})
	if err != nil {
		return err
	}
	defer c.Close()
	for tick := time.Tick(100 * time.Millisecond); ; <-tick {
		start := time.Now()
		item, err := c.Update(ctx, "counter", func(old client.Item) (any, error) {
			n := 0
			if old.Revision > 0 {
				if err := old.Decode(&n); err != nil {
					return nil, err
				}
			}
			return n + 1, nil
		})
		if err != nil {
			return err
		}
		fmt.Fprintf(os.Stdout, "%s in %v\n", item.Value, time.Since(start).Round(time.Millisecond))
	}
}
