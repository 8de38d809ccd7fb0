package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/wan"
)

// An uploadTrial sends equal requests at the same moment to the leader, over one HTTP/2 connection.
type uploadTrial struct {
	name               string
	uploads            int
	roundTrip          time.Duration // between the client and the leader
	method, path, body string
}

// measureUploads runs the trials that -only selects.
func measureUploads(ctx context.Context, dir string) error {
	puts := series(15, func(i int) string { return fmt.Sprintf(`{"key":%q,"value":%q}`, key(i), valueOfSize(megabyte)) })
	for _, u := range []uploadTrial{
		{"distant", 1, 150 * time.Millisecond, "POST", "/v1/state/batch_put", `{"operations":[` + strings.Join(puts, ",") + `]}`},
		{"simultaneous", 200, 0, "PUT", "/v1/state/upload", `{"value":"` + valueOfSize(800_000) + `"}`},
	} {
		for i := 0; i < *count && selected(u.name); i++ {
			result, err := withLimitedCluster(ctx, "kissvdb", composeMemory, "", dir, u.measure)
			if err != nil {
				return fmt.Errorf("%s: %w", u.name, err)
			}
			fmt.Fprintf(os.Stdout, "BenchmarkUploads/%s 1 %s\n", u.name, result)
		}
	}
	return nil
}

func (u uploadTrial) measure(ctx context.Context, c *cluster) (string, error) {
	target, err := c.leader(ctx, c.nodes)
	if err != nil {
		return "", err
	}
	if u.roundTrip > 0 {
		network := wan.New(wan.Shape{RoundTrip: u.roundTrip})
		defer network.Close()
		proxy := &node{address: freeAddresses(1)[0]}
		if err := network.Add("leader", proxy.address, target.address); err != nil {
			return "", err
		}
		target = proxy
	}
	limited, cancel := context.WithTimeout(ctx, longPatience)
	defer cancel()
	transport := overHTTP2()
	if err := preconnect(limited, transport, target); err != nil {
		return "", err
	}

	peak := c.watchMemory()
	var uploaders callers
	uploaders.once(u.uploads, func() (int, error) {
		r, err := http.NewRequestWithContext(limited, u.method, target.url()+u.path, strings.NewReader(u.body))
		if err != nil {
			return 0, err
		}
		return transfer(transport, r, discard)
	})
	all := uploaders.wait()
	all.printErrors(u.name)
	return fmt.Sprintf("%.2f s %d failed %d peak-MiB",
		all.percentile(100, elapsed)/1000, len(all)-all.count(succeeded), peak()), ctx.Err()
}
