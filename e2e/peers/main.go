// Command peers measures KissVDB beside etcd. It starts three processes of each on this
// machine, with default settings, and alternates between them:
//
//	peers -kissvdb PROGRAM load       throughput and latency of puts and gets
//	peers -kissvdb PROGRAM lock       hand-overs of a lock
//	peers -kissvdb PROGRAM failover   how long writes stall when the leader is lost
//
// It prints a line in the format of Go's benchmarks for each run; e2e/benchmarks turns
// these into tables. It is a module of its own, so that KissVDB does not depend on etcd.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

var (
	program  = flag.String("kissvdb", "kissvdb", "the program of KissVDB")
	count    = flag.Int("count", 3, "number of runs")
	duration = flag.Duration("duration", 2*time.Second, "duration of a run of a load")
	keys     = flag.Int("keys", 100_000, "number of keys of a load")
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "etcd" { // a child process; see newEtcd
		etcdmain.Main(os.Args[1:])
		return
	}
	flag.Parse()
	debug.SetGCPercent(1000) // the clients share the processors with the servers
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, mode string) error {
	measure := map[string]func(ctx context.Context, kissvdb, etcd *cluster) error{
		"load":     measureLoads,
		"lock":     measureLocks,
		"failover": measureFailovers,
	}[mode]
	if measure == nil {
		return errors.New("usage: peers [flags] load|lock|failover")
	}
	dir, err := os.MkdirTemp("", "kissvdb-peers-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	self, err := os.Executable()
	if err != nil {
		return err
	}
	ports := freeAddresses(4 * size)
	kissvdb, etcd := newKissVDB(*program, dir, ports[:2*size]), newEtcd(self, dir, ports[2*size:])
	for _, c := range []*cluster{kissvdb, etcd} {
		defer c.stop()
		if err := c.start(); err != nil {
			return err
		}
	}
	return measure(ctx, kissvdb, etcd)
}
