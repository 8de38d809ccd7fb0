package node

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Meter is told what a request costs beyond its own size, and may delay it.
type Meter interface {
	// BeginScan is called before the request searches the data, once it waits for nothing else. It may
	// block. After an error, the request fails with it and has written nothing.
	BeginScan(ctx context.Context) error
	// EndScan ends the scan, if there is one.
	EndScan()
	// Applied is the fsm.Report of each record of a write. It may be called after the request has
	// ended with an unknown outcome.
	Applied(stored int64, took time.Duration)
}

// beginScan is Meter.BeginScan for a meter that may be nil.
func beginScan(ctx context.Context, m Meter) error {
	if m == nil {
		return nil
	}
	return m.BeginScan(ctx)
}

// endScan is Meter.EndScan for a meter that may be nil.
func endScan(m Meter) {
	if m != nil {
		m.EndScan()
	}
}

// chargeGrace is how long a record is still charged after its request has ended with an unknown outcome.
const chargeGrace = time.Minute

// watchCost reports to m, which may be nil, what the request with this body costs. forget is called with
// the error of the request.
func watchCost(meters *fsm.Meters, body []byte, m Meter) (forget func(error)) {
	if m == nil {
		return func(error) {}
	}
	stop := meters.Watch(body, m.Applied)
	return func(err error) {
		if fault.Is(err, fault.Timeout) {
			time.AfterFunc(chargeGrace, stop)
		} else {
			stop()
		}
	}
}

// replicateFunc is Node.replicate, for the parts that propose records of their own.
type replicateFunc func(ctx context.Context, rec []byte) (record.Result, error)
