// Package host measures and manages the machine that a node runs on. It knows nothing
// about the store or the cluster.
//
//	disk.go         free disk space and its thresholds
//	spare.go        disk space that is reserved for the next start
//	memory.go       memory in use, and how it is divided between data, caches and vectors
//	datadir.go      the data directory and its lock
//	clock_linux.go  the boot id and the time since boot
package host

// Check is the result of one health check. The check has passed if Err is nil.
type Check struct {
	Name    string
	Err     error
	Warning string // what an operator should look at although the node works
	Detail  string
}
