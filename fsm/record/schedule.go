package record

// FormatScheduled is the format from which one node measures what SQL costs, and the log records its decision.
const FormatScheduled = 9

// Schedule lists the SQL requests that the leader has rehearsed for an entry, in the order in which it ran them.
// It is valid only for the state that the Stamp of the entry names. Layout: number of turns, then the waiter and
// the verdict of each turn.
type Schedule []Turn

// Turn is the leader's decision about one request.
type Turn struct {
	Waiter  uint64 // identifies the request; see Queued
	Verdict Verdict
}

// Verdict is the outcome of a rehearsal. The numbers must not change.
type Verdict uint8

// The verdicts.
const (
	VerdictKept    Verdict = 0 // the request is quick, and the later turns were rehearsed with its changes
	VerdictRefused Verdict = 1 // the request is quick, and the later turns were rehearsed without its changes
	VerdictSlow    Verdict = 2 // the request has to run in the lane
)

func (s Schedule) append(dst []byte) []byte {
	dst = AppendUint(dst, uint64(len(s)))
	for _, turn := range s {
		dst = AppendUint(dst, turn.Waiter)
		dst = append(dst, byte(turn.Verdict))
	}
	return dst
}

func (r *Reader) schedule() (s Schedule) {
	for n := r.Count("turns"); n > 0 && r.err == nil; n-- {
		turn := Turn{Waiter: r.Uint("waiter of a turn"), Verdict: Verdict(r.Byte("verdict"))}
		if turn.Verdict > VerdictSlow {
			r.fail("verdict")
		}
		s = append(s, turn)
	}
	return s
}

// SQLAbort refuses a slow request that the leader could not finish, usually because it exceeded a limit there. From
// FormatSQLLimits on, an operator can also end any holder of the lock with it.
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
