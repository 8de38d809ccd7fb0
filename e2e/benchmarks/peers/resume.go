package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/backlog"
)

// measureResume kills the leader, and measures the time until streams that resume on the other nodes have
// all caught up. A time above catchUpLimit is reported as infinite.
func measureResume(ctx context.Context, c *cluster) (string, error) {
	leader, err := c.leader(ctx, c.nodes)
	if err != nil {
		return "", err
	}
	missed := backlog.Backlog{Events: 5000, Streams: 3000, DocumentBytes: valueBytes}
	if err := missed.Write(ctx, "http://"+leader.address); err != nil {
		return "", err
	}
	leader.stop()
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == leader })
	var urls []string
	for _, n := range others {
		// A node that acknowledges a write has applied the backlog.
		if err := retry(ctx, func() error { return c.call(n, probe) }); err != nil {
			return "", err
		}
		urls = append(urls, "http://"+n.address)
	}

	limited, cancel := context.WithTimeout(ctx, catchUpLimit)
	defer cancel()
	peak := c.watchMemory()
	start := time.Now()
	err = missed.Resume(limited, urls)
	seconds := time.Since(start).Seconds()
	if limited.Err() != nil {
		seconds, err = math.Inf(1), ctx.Err()
	}
	return fmt.Sprintf("%.2f s %d peak-MiB", seconds, peak()), err
}
