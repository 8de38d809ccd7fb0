package record

// The versions of an entry's layout. The version is the first byte of an encoded entry.
const (
	entryVersion       = 1
	entryVersionLag    = 2
	entryVersionStamp  = 3
	entryVersionSecret = 4
)

// Entry is an entry of the Raft log: the leader's time and a batch of records, which
// are applied in order and become visible together.
//
// Layout of version 1: version byte, time (ms), number of records, then each record as a byte string.
// Version 2 inserts a nonzero Lag after the time. Version 3 inserts Lag, Stamp and Schedule after the time.
// Version 4 adds a nonzero Secret after the Schedule, and allows a zero Stamp.
type Entry struct {
	// Time is set by the leader, in Unix ms. It becomes the store's time when the entry is applied.
	Time int64
	// Lag is the number of milliseconds between Time and the moment when the leader wrote the entry. TTLs
	// count from Time plus Lag.
	Lag int64
	// Stamp is the leader's hash of all results up to its last applied entry, which other nodes compare
	// with their own. It is zero before FormatStamps.
	Stamp Stamp
	// Schedule lists the SQL requests that run in this entry, and says which of them are slow and must
	// run in the background. It is empty unless the entry has a Stamp.
	Schedule Schedule
	// Secret is drawn by the leader for this entry alone. It is zero before FormatSecrets, and must never reach a
	// client.
	Secret  Secret
	Records [][]byte
}

// Append appends the encoded entry to dst.
func (e *Entry) Append(dst []byte) []byte {
	switch {
	case !e.Secret.IsZero():
		dst = e.appendStamped(append(dst, entryVersionSecret))
		dst = e.Secret.Append(dst)
	case e.Stamp.Index != 0:
		dst = e.appendStamped(append(dst, entryVersionStamp))
	case e.Lag == 0:
		dst = AppendUint(append(dst, entryVersion), uint64(e.Time))
	default:
		dst = AppendUint(AppendUint(append(dst, entryVersionLag), uint64(e.Time)), uint64(e.Lag))
	}
	dst = AppendUint(dst, uint64(len(e.Records)))
	for _, rec := range e.Records {
		dst = AppendBytes(dst, rec)
	}
	return dst
}

// appendStamped appends the fields that follow the version byte from version 3 on.
func (e *Entry) appendStamped(dst []byte) []byte {
	dst = AppendUint(dst, uint64(e.Time))
	dst = AppendUint(dst, uint64(e.Lag))
	dst = e.Stamp.Append(dst)
	return e.Schedule.append(dst)
}

// DecodeEntry parses an entry. The records are slices of b.
func DecodeEntry(b []byte) (Entry, error) {
	r := Reader{b: b}
	version := r.Byte("entry version")
	if r.err == nil && (version < entryVersion || version > entryVersionSecret) {
		return Entry{}, corrupt("unknown entry version")
	}
	e := Entry{Time: r.Time("entry time")}
	switch version {
	case entryVersionSecret:
		e.Lag = r.Time("entry lag")
		e.Stamp = r.Stamp()
		e.Schedule = r.schedule()
		if e.Secret = r.Secret("entry secret"); e.Secret.IsZero() {
			r.fail("entry secret")
		}
	case entryVersionStamp:
		e.Lag = r.Time("entry lag")
		if e.Stamp = r.Stamp(); e.Stamp.Index == 0 {
			r.fail("entry stamp")
		}
		e.Schedule = r.schedule()
	case entryVersionLag:
		if e.Lag = r.Time("entry lag"); r.err == nil && e.Lag == 0 {
			r.fail("entry lag")
		}
	}
	n := r.Count("entry records")
	if n > 0 {
		e.Records = make([][]byte, 0, n)
	}
	for range n {
		rec := r.Bytes("record")
		if r.err != nil {
			break
		}
		e.Records = append(e.Records, rec)
	}
	if err := r.Done("entry"); err != nil {
		return Entry{}, err
	}
	return e, nil
}
