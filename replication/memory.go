package replication

// Memory returns about how many bytes of the heap the newest entries of the log take, and the
// results that are kept for batches that may be sent again.
func (r *Replica) Memory() int64 { return r.storage.Log.Memory() + r.machine.Sessions.Memory() }
