package clienttest

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/node"
)

// Serve starts an in-memory node with SQL, for use where there is no testing.TB: in a TestMain
// or an example. It returns the URL of its API and a function that stops it.
func Serve() (url string, stop func(), err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	url = "http://" + l.Addr().String()
	cfg := node.Config{ID: "n1", URL: url, Version: "test", Events: event.Config{BufferSize: 10_000}}
	cfg.SQL.Open = true
	n, err := node.Open(cfg)
	if err != nil {
		return "", nil, errors.Join(err, l.Close())
	}
	server := api.New(apiConfig(), n)
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	return url, func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		_ = errors.Join(server.Shutdown(ctx), <-served, n.Close(ctx)) // The node stops even if there is an error.
	}, nil
}

// apiConfig returns the default limits of a node, with a shorter timeout.
func apiConfig() api.Config {
	return api.Config{
		RequestTimeout: 10 * time.Second,
		MaxBodyBytes:   1 << 20, MaxJSONBytes: 1 << 16, MaxKeyLen: 512, MaxCollectionLen: 64, MaxIDLen: 128,
		MaxVectorDim: 4096, MaxK: 256, MaxStateBatch: 256, MaxVectorBatch: 256, MaxDocFind: 100,
		Version: "test",
	}
}
