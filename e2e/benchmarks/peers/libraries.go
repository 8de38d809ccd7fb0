package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	kissclient "github.com/kissvdb/kissvdb/api/client"
)

// library returns the same KissVDB nodes, accessed through one Go client that all callers share.
func library(kissvdb *cluster) *cluster {
	return &cluster{name: kissvdb.name, nodes: kissvdb.nodes, dial: dialLibrary, conns: 1}
}

// goClient is KissVDB's Go client. It finds the leader over a plain connection.
type goClient struct {
	kissVDB
	db *kissclient.Client
}

func dialLibrary(address string) (client, error) {
	c, err := dial(address)
	if err != nil {
		return nil, err
	}
	db, err := kissclient.Open(kissclient.Config{Endpoints: []string{"http://" + address}})
	if err != nil {
		c.close()
		return nil, err
	}
	return goClient{kissVDB{c}, db}, nil
}

func (c goClient) put(key, value string) error {
	_, err := c.db.Put(context.Background(), key, value)
	return err
}

func (c goClient) get(key string, _ bool) error {
	_, err := c.db.Get(context.Background(), key)
	return err
}

func (c goClient) close() {
	c.kissVDB.close()
	c.db.Close()
}

// measureLibraries measures puts and gets through the libraries for Go, Node and Python. It must run in
// the repository's root.
func measureLibraries(ctx context.Context, kissvdb, etcd, redis, empty *cluster) error {
	kissvdb, etcd = library(kissvdb), overGRPC(etcd, 1)
	if err := errors.Join(
		fill(ctx, kissvdb, valueBytes), fill(ctx, etcd, valueBytes), fill(ctx, redis, valueBytes)); err != nil {
		return err
	}
	for range *count {
		for _, callers := range []int{1, 64} {
			for operation, request := range map[string]func(client, string) error{"put": put, "get": get} {
				l := load{name: fmt.Sprintf("go-%s-%d", operation, callers), clients: callers, request: request}
				products := []*cluster{kissvdb, redis}
				if operation == "get" && callers == 1 {
					products = append(products, empty)
				}
				errs := []error{l.measure(ctx, etcd)}
				for _, c := range products {
					errs = append(errs, l.measure(ctx, c))
				}
				for _, s := range scripts {
					for _, c := range products {
						errs = append(errs, s.measure(ctx, c, operation, callers))
					}
				}
				if err := errors.Join(errs...); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// script is a load generator in another language. Its arguments are the product, the leader's address,
// "put" or "get", the number of callers, the number of keys, and the durations of the warm-up and of the
// run in seconds. It prints the requests per second.
type script struct {
	language, interpreter, file string
	warmUp                      time.Duration
}

var scripts = []script{
	// Node takes seconds to compile a client's hot paths.
	{"node", "node", "e2e/benchmarks/peers/scripts/load.mjs", 4 * time.Second},
	{"python", "python3", "e2e/benchmarks/peers/scripts/load.py", warmUp},
}

func (s script) measure(ctx context.Context, to *cluster, operation string, callers int) error {
	leader, err := to.leader(ctx, to.nodes)
	if err != nil {
		return err
	}
	numbers := strings.Fields(fmt.Sprintln(callers, *keys, s.warmUp.Seconds(), duration.Seconds()))
	cmd := exec.CommandContext(ctx, s.interpreter,
		append([]string{s.file, to.name, leader.address, operation}, numbers...)...)
	cmd.Env = append(os.Environ(), "PYTHONPATH=api/client/python", "PYTHONDONTWRITEBYTECODE=1", "NODE_PATH=/usr/share/nodejs")
	cmd.Stderr = os.Stderr
	rate, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%s: %w", cmd, err)
	}
	_, err = fmt.Printf("BenchmarkLoad/%s-%s-%d/%s 1 %s requests/s\n",
		s.language, operation, callers, to.name, strings.TrimSpace(string(rate)))
	return err
}
