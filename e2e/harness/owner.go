package harness

import (
	"context"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// RequestTimeout limits one request of a test.
const RequestTimeout = time.Minute

// owner binds a cluster or a node to the test that has started it.
type owner struct{ t testing.TB }

// T returns the test that has started the cluster.
func (o owner) T() testing.TB { return o.t }

// Must ends the test if err is not nil.
func (o owner) Must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

// WaitFor calls check until it returns nil, and ends the test if that takes too long.
func (o owner) WaitFor(what string, check func() error) {
	o.t.Helper()
	clienttest.WaitFor(o.t, what, check)
}

// Context returns the context for one request of the test.
func (o owner) Context() context.Context { return RequestContext(o.t) }

// RequestContext returns a context that ends with the test, or after RequestTimeout.
func RequestContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), RequestTimeout)
	t.Cleanup(cancel)
	return ctx
}
