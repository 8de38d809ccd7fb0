package main

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
)

// startOrName tells the user of a command with --endpoints what to do if no node answers.
const startOrName = "--endpoints (KISSVDB_ENDPOINTS) names other nodes, and kissvdb dev starts a cluster"

// A nodeAsker is a command that connects to nodes.
type nodeAsker interface {
	// asks returns the addresses of the nodes, and what to do if none of them answers.
	asks() (urls []string, remedy string)
}

func (c *Cluster) asks() ([]string, string) { return c.urls(), startOrName }

func (c *healthCommand) asks() ([]string, string) {
	return []string{c.url()}, "--port (PORT) names another node, and kissvdb serve starts a node"
}

func (r *PartialRestore) asks() ([]string, string) {
	return r.Into, "--into must name a running node, and kissvdb dev starts a cluster"
}

// explainUnreachable adds the remedy to err if the command could not connect to one of its nodes. Other servers, such as
// those of a bucket, need other remedies.
func explainUnreachable(verb runner, err error) error {
	command, asksNodes := verb.(nodeAsker)
	failed, isRequest := errors.AsType[*url.Error](err)
	_, explained := errors.AsType[*unreachableError](err)
	_, answered := errors.AsType[*client.Error](err)
	if !asksNodes || !isRequest || explained || answered || !failedToConnect(failed) {
		return err
	}
	urls, remedy := command.asks()
	if !slices.ContainsFunc(urls, func(node string) bool { return strings.Contains(failed.URL, node) }) {
		return err
	}
	return fmt.Errorf("%w; %s", err, remedy)
}

func failedToConnect(failed *url.Error) bool {
	cause, ok := errors.AsType[*net.OpError](failed)
	return ok && cause.Op == "dial"
}
