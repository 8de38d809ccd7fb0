package record

// Schedule lists the SQL requests that the leader has rehearsed for an entry, in the order in which it ran
// them. To rehearse a request is to run it and roll it back, in order to learn whether it is quick enough
// to run within apply. A schedule is valid only for the state that the entry's Stamp identifies.
//
// Layout: number of requests, then the waiter and the verdict of each request.
type Schedule []ScheduledRequest

// ScheduledRequest is an element of a Schedule: the leader's decision about one SQL request.
type ScheduledRequest struct {
	Waiter  uint64 // identifies the request; see Queued
	Verdict Verdict
}

// Verdict is the outcome of the leader's rehearsal (trial run) of an SQL request. The numbers must not
// change.
type Verdict uint8

// These are the possible outcomes of the leader's trial run of an SQL request.
const (
	// VerdictKept means that the request was quick and succeeded in the leader's trial run, so the
	// following requests were tried with its changes in place.
	VerdictKept Verdict = 0
	// VerdictRefused means that the request was quick but was refused in the leader's trial run, so the
	// following requests were tried without its changes.
	VerdictRefused Verdict = 1
	// VerdictSlow means that the request must run in the background, so that it does not delay the
	// following log entries.
	VerdictSlow Verdict = 2
)

func (s Schedule) append(dst []byte) []byte {
	dst = AppendUint(dst, uint64(len(s)))
	for _, request := range s {
		dst = AppendUint(dst, request.Waiter)
		dst = append(dst, byte(request.Verdict))
	}
	return dst
}

func (r *Reader) schedule() (s Schedule) {
	for n := r.Count("turns"); n > 0 && r.err == nil; n-- {
		request := ScheduledRequest{Waiter: r.Uint("waiter of a turn"), Verdict: Verdict(r.Byte("verdict"))}
		if request.Verdict > VerdictSlow {
			r.fail("verdict")
		}
		s = append(s, request)
	}
	return s
}

// SQLAbort ends an SQL request that is running in the background, and refuses it. It is proposed when the
// leader could not finish the request, usually because the request exceeded a limit there. From
// FormatSQLLimits on, it also rolls back a client's transaction, for an operator or because a step has failed.
// Step is then the number of the failed step, counted from 1, or zero. Only Transaction affects that result.
//
// Layout: kind, transaction, step, result as a byte string.
type SQLAbort struct {
	Transaction uint64
	Step        uint64 // how many SQL records of the request precede the refused record
	Refusal     []byte // the encoded Result of the refused record
}

// Append appends the encoded record to dst.
func (a *SQLAbort) Append(dst []byte) []byte {
	dst = AppendUint(append(dst, byte(KindSQLAbort)), a.Transaction)
	dst = AppendUint(dst, a.Step)
	return AppendBytes(dst, a.Refusal)
}

func (a *SQLAbort) validate() error { return nil }
func (a *SQLAbort) size() int       { return overhead + len(a.Refusal) }

// DecodeSQLAbort parses a record of KindSQLAbort. Refusal is a slice of rec.
func DecodeSQLAbort(rec []byte) (SQLAbort, error) {
	r := Reader{b: rec}
	expectKind(&r, KindSQLAbort)
	a := SQLAbort{Transaction: r.Uint("transaction"), Step: r.Uint("step"), Refusal: r.Bytes("refusal")}
	return a, r.Done("abort")
}
