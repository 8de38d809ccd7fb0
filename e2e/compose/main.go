// Command compose tests a cluster that runs in containers, from within their network:
//
//	compose [-large BYTES] http://n1:9917 http://n2:9917 http://n3:9917
//
// It writes to all models and follows the stream, whatever happens to the
// nodes, until it gets SIGTERM. Then it compares the events that it received
// with the stream of each node. Other clients may write other keys, collections and tables meanwhile.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

const (
	writers       = 3
	interval      = 50 * time.Millisecond // the time between two transactions of a writer
	verifyTimeout = 2 * time.Minute       // the time limit of the final comparison
)

var large = flag.Int("large", 0, "add this many bytes to every fourth transaction")

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

// run writes until ctx ends. Calls in flight are not canceled then, because their outcome must
// be known.
func run(ctx context.Context, urls []string) error {
	c, err := client.Open(client.Config{Endpoints: urls, APIKey: os.Getenv("RUSTKISS_API_KEY"), WaitForNodes: true})
	if err != nil {
		return err
	}
	defer c.Close()
	calls, fail := context.WithCancelCause(context.WithoutCancel(ctx))
	defer fail(nil)
	if err := prepare(calls, c); err != nil {
		return err
	}
	began := c.Offset()

	var events []client.Event
	written := make([]int, writers)
	var following, writing sync.WaitGroup
	following.Go(func() {
		var err error
		if events, err = follow(calls, c, began); err != nil {
			fail(err)
		}
	})
	for id := range written {
		writing.Go(func() {
			for tick := time.Tick(interval); ctx.Err() == nil && calls.Err() == nil; <-tick {
				if err := write(calls, c, id, written[id]); err != nil {
					fail(err)
					return
				}
				written[id]++
			}
		})
	}
	writing.Wait()
	time.AfterFunc(verifyTimeout, func() { fail(fmt.Errorf("the nodes did not agree after %s", verifyTimeout)) })
	if _, err := c.Put(calls, end, true); err != nil {
		fail(err)
	}
	following.Wait()
	err = verify(calls, c, urls, events, written)
	if err == nil {
		err = spill(calls, c, urls)
	}
	if cause := context.Cause(calls); cause != nil {
		// Report the earlier failure, which canceled the calls.
		return cause
	}
	return err
}
