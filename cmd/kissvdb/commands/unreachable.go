package commands

import (
	"context"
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

func (c *Health) asks() ([]string, string) {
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

// checkAnyNodeAnswers probes the nodes at urls concurrently, and returns an error if none of them answers.
// This lets a command fail at once, whereas the client would keep retrying.
func checkAnyNodeAnswers(ctx context.Context, cluster *client.Client, urls []string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	probes := make(chan error, len(urls))
	for _, node := range urls {
		go func() {
			_, err := cluster.At(node).Live(ctx)
			probes <- err
		}()
	}
	var failed *url.Error
	for range urls {
		if err := <-probes; !errors.As(err, &failed) {
			// A node has answered. If it answered with an error, the command deals with that itself.
			return nil
		}
	}
	if failed.Timeout() || failedToConnect(failed) {
		return &unreachableError{urls, failed}
	}
	// The port is open, but the request failed, for example because the certificate is not trusted.
	return errors.New(failed.Err.Error())
}

// unreachableError means that no node answers.
type unreachableError struct {
	urls  []string
	cause *url.Error
}

// Error implements error.
func (e *unreachableError) Error() string {
	return fmt.Sprintf("no node answers at %s: %v; %s", strings.Join(e.urls, ", "), e.cause.Err, startOrName)
}

// Unwrap returns the cause.
func (e *unreachableError) Unwrap() error { return e.cause }
