package replication

// Memory estimates the heap bytes used by the cache of recent log entries and by the results that are kept
// for retried batches.
func (r *Replica) Memory() int64 { return r.storage.Log.Memory() + r.machine.Sessions.Memory() }
