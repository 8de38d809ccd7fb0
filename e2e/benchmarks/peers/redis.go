package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/redis/go-redis/v9"
)

// newRedis returns a primary with replicas, each of which writes every change to its disk.
func newRedis(dir string, addresses []string) *cluster {
	c := &cluster{name: "redis", dial: dialRedis, conns: 1}
	primaryHost, primaryPort, _ := net.SplitHostPort(addresses[0])
	for i, address := range addresses {
		host, port, _ := net.SplitHostPort(address)
		name := c.name + "-" + nodeID(i)
		args := []string{"redis-server", "--bind", host, "--port", port, "--dir", dir, "--save", "",
			"--appendonly", "yes", "--appendfsync", "always", "--appenddirname", name, "--dbfilename", name + ".rdb",
			"--repl-diskless-sync-delay", "0"}
		if i > 0 {
			args = append(args, "--replicaof", primaryHost, primaryPort)
		}
		c.nodes = append(c.nodes, &node{address: address, args: args})
	}
	return c
}

// goRedis is the usual Go client of Redis. A put waits until a replica has received it.
type goRedis struct{ *redis.Client }

func dialRedis(address string) (client, error) {
	return goRedis{redis.NewClient(&redis.Options{Addr: address, PoolSize: 256, ReadTimeout: timeout})}, nil
}

func (c goRedis) put(key, value string) error {
	ctx := context.Background()
	_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.Set(ctx, key, value, 0)
		p.Do(ctx, "WAIT", 1, 0)
		return nil
	})
	return err
}

func (c goRedis) get(key string, _ bool) error { return c.Get(context.Background(), key).Err() }

func (c goRedis) leads() (bool, error) {
	// Check with a plain connection first, because the Redis client logs every refused connection.
	conn, err := dial(c.Options().Addr)
	if err != nil {
		return false, err
	}
	conn.close()
	info, err := c.Info(context.Background(), "replication").Result()
	if err != nil {
		return false, fmt.Errorf("INFO: %w", err)
	}
	if strings.Contains(info, "master_link_status:down") {
		return false, errors.New("the replica is not connected")
	}
	return strings.Contains(info, "role:master"), nil
}

func (c goRedis) close() { c.Close() }
