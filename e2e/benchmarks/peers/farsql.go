package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/wan"
)

// measureFarSQL measures SQL inserts with a round trip of 80 ms between the nodes.
func measureFarSQL(ctx context.Context, dir string) error {
	withSQL := func(dir string, addresses []string) *cluster {
		c := newKissVDB(*program, dir, addresses)
		for _, n := range c.nodes {
			n.args = append(n.args, "--sqlite-enabled")
			n.env = []string{"GOMEMLIMIT=" + composeMemory}
		}
		return c
	}
	t := trial{"80ms", wan.Shape{RoundTrip: 80 * time.Millisecond}, measureInserts}
	for range *count {
		result, err := t.run(ctx, withSQL, dir)
		if err != nil {
			return err
		}
		fmt.Fprintf(os.Stdout, "BenchmarkFarSQL/%s 1%s\n", t.name, result)
	}
	return nil
}

// measureInserts returns the rate of inserts for several numbers of clients.
func measureInserts(ctx context.Context, to *distantCluster) (string, error) {
	inserts := workload{"insert", "kissvdb", func() (setup, measured []request) {
		return createTable(), []request{post("/v1/sql/exec", `{"sql":"INSERT INTO items (name) VALUES (?)","params":[%q]}`, value())}
	}}
	c, err := inserts.load(ctx, to.cluster)
	if err != nil {
		return "", err
	}
	result := ""
	for _, clients := range []int{1, 16, 64, 256, 1000} {
		c.saturate(ctx, "warm-up", clients, warmUp)
		all, rate := c.saturate(ctx, fmt.Sprint(clients, " clients"), clients, *duration)
		if n := len(all) - all.count(succeeded); n > 0 {
			return "", fmt.Errorf("%d inserts of %d clients have failed", n, clients)
		}
		result += fmt.Sprintf(" %.1f from-%d/s", rate, clients)
	}
	return result, ctx.Err()
}
