// Command peers benchmarks KissVDB against etcd and Redis. It starts three processes of each on this
// machine, and alternates between them:
//
//	peers -kissvdb PROGRAM load       throughput and latency of puts and gets
//	peers -kissvdb PROGRAM libraries  the same through each product's client libraries
//	peers -kissvdb PROGRAM memory     resident bytes for each key
//	peers -kissvdb PROGRAM lock       hand-overs of a lock
//	peers -kissvdb PROGRAM failover   how long writes stall when the leader is lost
//	peers -kissvdb PROGRAM network    puts and catching up when the nodes are far apart
//	peers -kissvdb PROGRAM overload   expensive requests beyond the capacity; streams that resume
//	peers -kissvdb PROGRAM bystanders cheap requests beside the loads of another user
//	peers -kissvdb PROGRAM live       live queries on a single node
//	peers -kissvdb PROGRAM viewers    live queries that share their runs
//	peers -kissvdb PROGRAM owners     live queries of users who each follow their own rows
//	peers -kissvdb PROGRAM visitors   queries without a credential, beside the same queries with tokens
//	peers -kissvdb PROGRAM uploads    large uploads over HTTP/2
//	peers -kissvdb PROGRAM far-sql    SQL writes when the nodes are far apart
//
// It prints a line in the format of Go's benchmarks for each run; e2e/benchmarks turns
// these into tables. It is a module of its own, so that KissVDB does not depend on etcd or Redis.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

var (
	program  = flag.String("kissvdb", "kissvdb", "the program of KissVDB")
	release  = flag.String("release", "", "another program of KissVDB, which live, viewers and owners measure too")
	count    = flag.Int("count", 3, "number of runs")
	duration = flag.Duration("duration", 2*time.Second, "duration of a run of a load")
	keys     = flag.Int("keys", 100_000, "number of keys of a load, or of forwarded addresses")
	only     = flag.String("only", "", "run only the trials or rows whose names contain one of these, such as 80ms/etcd or find,text")

	loadTime = flag.Duration("load", 10*time.Second, "duration of each load of bystanders, live, viewers, owners and visitors")

	overloadTime = flag.Duration("overload", 10*time.Second, "duration of an overload; 0 omits it")
	patientTime  = flag.Duration("patient", 3*time.Second, "how long the patient callers of overload send requests; 0 omits them")
	patients     = flag.Int("callers", 1000, "number of patient callers")
	factor       = flag.Float64("factor", 4, "the rate of an overload, as a multiple of the capacity")
	allNodes     = flag.Bool("all", false, "send the requests of overload to all nodes instead of the leader")
	verbose      = flag.Bool("v", false, "print the calls of overload and bystanders second by second")
)

// selected reports whether -only selects the named trial.
func selected(name string) bool {
	return slices.ContainsFunc(strings.Split(*only, ","), func(part string) bool { return strings.Contains(name, part) })
}

func main() {
	// This process was started as an etcd server; see newEtcd.
	if len(os.Args) > 1 && os.Args[1] == "etcd" {
		etcdmain.Main(os.Args[1:])
		return
	}
	// This process was started as an empty server; see newEmpty.
	if len(os.Args) == 3 && os.Args[1] == "empty" {
		fmt.Fprintln(os.Stderr, "peers:", serveEmpty(os.Args[2]))
		os.Exit(1)
	}
	flag.Parse()
	// Collect garbage rarely, because the clients share the CPUs with the servers.
	debug.SetGCPercent(1000)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, mode string) error {
	dir, err := os.MkdirTemp("", "kissvdb-peers-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	self, err := os.Executable()
	if err != nil {
		return err
	}
	ports := freeAddresses(5*size + 1)
	kissvdb := newKissVDB(*program, dir, ports[:2*size])
	etcd := newEtcd(self, dir, ports[2*size:4*size])
	redis := newRedis(dir, ports[4*size:5*size])
	empty := newEmpty(self, ports[5*size])
	switch mode {
	case "load":
		return with(func() error { return measureLoads(ctx, kissvdb, etcd) }, kissvdb, etcd)
	case "libraries":
		return with(func() error { return measureLibraries(ctx, kissvdb, etcd, redis, empty) }, kissvdb, etcd, redis, empty)
	case "memory":
		return errors.Join(
			with(func() error { return measureMemory(ctx, library(kissvdb)) }, kissvdb),
			with(func() error { return measureMemory(ctx, redis) }, redis))
	case "lock":
		return with(func() error { return measureLocks(ctx, kissvdb, etcd) }, kissvdb, etcd)
	case "failover":
		return with(func() error { return measureFailovers(ctx, kissvdb, etcd) }, kissvdb, etcd)
	case "network":
		return measureNetworks(ctx, self, dir)
	case "overload":
		return measureOverloads(ctx, self, dir)
	case "bystanders":
		return measureBystanders(ctx, dir)
	case "live":
		return measureLive(ctx, dir)
	case "viewers":
		return measureViewers(ctx, dir)
	case "owners":
		return measureOwners(ctx, dir)
	case "visitors":
		return measureVisitors(ctx, dir)
	case "uploads":
		return measureUploads(ctx, dir)
	case "far-sql":
		return measureFarSQL(ctx, dir)
	}
	return errors.New("usage: peers [flags] " +
		"load|libraries|memory|lock|failover|network|overload|bystanders|live|viewers|owners|visitors|uploads|far-sql")
}

// with starts clusters, calls measure, and stops them again.
func with(measure func() error, clusters ...*cluster) error {
	for _, c := range clusters {
		defer c.stop()
		if err := c.start(); err != nil {
			return err
		}
	}
	return measure()
}
