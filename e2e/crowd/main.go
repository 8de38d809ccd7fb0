// Command crowd tests that three nodes in containers of 512 MiB survive crowds of clients: clients that stall
// in the middle of a transfer, and streams that all resume after a failover. No container may be killed,
// small requests and health checks must succeed throughout, and large transfers must work afterwards.
//
//	docker build -t kissvdb:dev .
//	go run ./e2e/crowd [-image kissvdb:dev] [SCENARIO...]
//
// The scenarios are uploads, results, streams, together and resume. Each has a cluster of its own. The command
// needs Linux, because it connects to the containers directly: a proxy would buffer what a client does not read.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// A scenario is something that a crowd does to a cluster.
type scenario struct {
	name string
	run  func(context.Context, *cluster) error
}

func main() {
	image := flag.String("image", "kissvdb:dev", "image of the nodes")
	hold := flag.Duration("hold", 15*time.Second, "how long the clients stall")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *image, scenarios(*hold), flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

// run runs the named scenarios, or all if there are no names. A failure does not stop the others.
func run(ctx context.Context, image string, all []scenario, names []string) error {
	for _, name := range names {
		if !slices.ContainsFunc(all, func(s scenario) bool { return s.name == name }) {
			return fmt.Errorf("there is no scenario %s", name)
		}
	}
	var errs []error
	for _, s := range all {
		if ctx.Err() != nil || len(names) > 0 && !slices.Contains(names, s.name) {
			continue
		}
		if err := s.test(ctx, image); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s.name, err))
		}
	}
	return errors.Join(append(errs, ctx.Err())...)
}

// test runs the scenario on a new cluster, and prints what it has measured.
func (s scenario) test(ctx context.Context, image string) (err error) {
	c := &cluster{network: fmt.Sprint("kissvdb-crowd-", os.Getpid())}
	defer func() { err = errors.Join(err, c.remove()) }()
	if err := c.start(ctx, image); err != nil {
		return err
	}
	err = s.run(ctx, c)
	if err == nil {
		err = c.checkTransfers(ctx)
	}
	err = errors.Join(c.checkContainers(), err)
	verdict := "ok"
	if err != nil {
		verdict = "FAIL"
	}
	fmt.Fprintf(os.Stdout, "%s %s: %s\n", verdict, s.name, c.measured())
	return err
}
