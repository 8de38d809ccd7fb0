package sqlite

import (
	"context"
	"fmt"
	"math"
	"syscall"

	"github.com/ncruces/go-sqlite3"
)

// A connection reserves address space for all the memory that it may use. Under ulimit -v, the
// reservations must leave enough for the Go runtime, which needs 1.3 GiB besides its heap.
const (
	minAddressSpace = 3 << 30
	// fullAddressSpace is the smallest address space limit (ulimit -v) that allows the writing connection
	// to reserve all of writerSpace.
	fullAddressSpace = 3 * writerSpace
)

const raiseAddressLimit = "raise the limit of the address space (ulimit -v, LimitAS)"

// errWriterSpace reports that a statement needs more address space than this process has. Other nodes may
// have enough and run the statement successfully, so this error stops the node instead of becoming the
// statement's result.
var errWriterSpace = fmt.Errorf("a statement needs more memory than this process can address: %s to %d GiB",
	raiseAddressLimit, fullAddressSpace>>30)

// addressLimit returns RLIMIT_AS, or math.MaxInt64 if there is no limit.
func addressLimit() int64 {
	var space syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_AS, &space) != nil {
		return math.MaxInt64
	}
	return int64(min(space.Cur, math.MaxInt64))
}

// writerSpaceWithin returns how much address space the writing connection may reserve, given the address
// space limit of the process.
func writerSpaceWithin(limit int64) (int64, error) {
	switch {
	case limit < minAddressSpace:
		return 0, fmt.Errorf("SQL cannot run in %d MiB: %s to at least %d GiB",
			limit>>20, raiseAddressLimit, minAddressSpace>>30)
	case limit < fullAddressSpace:
		return limit / 4, nil
	}
	return writerSpace, nil
}

// readersWithin returns how many queries may run concurrently, given the address space limit of the
// process. The result never exceeds the parameter wanted.
func readersWithin(limit int64, wanted int) int {
	return int(min(int64(wanted), max(limit/16/readerSpace, 2)))
}

// openEngine opens a connection with the given memory limit. It turns the driver's panic on a
// failed reservation into an error.
func openEngine(name string, memory int64) (db *sqlite3.Conn, err error) {
	defer func() {
		switch reason := recover(); reason {
		case nil:
		case syscall.ENOMEM:
			err = fmt.Errorf("cannot reserve %d MiB for a connection: %s", memory>>20, raiseAddressLimit)
		default:
			panic(reason)
		}
	}()
	return sqlite3.OpenContext(sqlite3.WithMaxMemory(context.Background(), memory), name)
}

// outOfMemory reports whether the panic was caused by a failed allocation. It compares the message, because
// the driver does not export that error.
func (p *enginePanic) outOfMemory() bool { return fmt.Sprint(p.reason) == "sqlite3: out of memory" }
