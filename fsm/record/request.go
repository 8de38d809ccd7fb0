package record

// Header holds the metadata that accompanies the operation of a request. Each group of fields that is set
// is encoded as a wrapper record. From the outside in, the wrappers are Queued, Versioned, Idempotent and
// Guarded.
type Header struct {
	Waiter   uint64 // see Queued; zero if the request cannot wait for the SQL write lock
	WaitMS   int64
	Progress SQLProgress

	Format    uint64 // see Versioned; zero selects the behavior of the first release
	Plan      []byte
	SQLLimits SQLLimits

	Principal []byte // see Idempotent
	Key       []byte // the idempotency key, or nil if the request has none

	Rules []Rule // the access rules (see Guarded), or nil if the request is unrestricted
}

// Request is a top-level record of an entry, split into its header and its operation.
type Request struct {
	Header
	Encoded   []byte // the complete record, with all wrappers
	Body      []byte // Body is the record without its Queued wrapper. That wrapper differs between retries of a request.
	Keyed     []byte // the part that an idempotency key covers: the operation and its access rules
	Operation []byte
}

// Wrap returns the request that consists of a header and an encoded operation.
func Wrap(h Header, operation []byte) Request {
	r := Request{Header: h, Operation: operation}
	rec := operation
	if h.Rules != nil {
		guarded := Guarded{Record: rec, Rules: h.Rules}
		rec = guarded.Append(nil)
	}
	r.Keyed = rec
	if h.Key != nil {
		rec = Encode(&Idempotent{Principal: h.Principal, Key: h.Key, Record: rec})
	}
	switch {
	case h.Format >= firstVersioned:
		rec = Encode(&Versioned{Format: h.Format, Record: rec, Plan: h.Plan, SQLLimits: h.SQLLimits})
	case h.Format == FormatCaptureRowChanges:
		rec = CaptureRowChanges(rec)
	}
	r.Body = rec
	if h.Waiter != 0 {
		rec = Encode(&Queued{Waiter: h.Waiter, WaitMS: h.WaitMS, Record: rec, Progress: h.Progress})
	}
	r.Encoded = rec
	return r
}

// Unwrap is the inverse of Wrap. It does not parse the operation. The byte slices of the result are
// slices of rec.
func Unwrap(rec []byte) (Request, error) {
	r := Request{Encoded: rec}
	if KindOf(rec) == KindQueued {
		q, err := DecodeQueued(rec)
		if err != nil {
			return Request{}, err
		}
		r.Waiter, r.WaitMS, r.Progress = q.Waiter, q.WaitMS, q.Progress
		rec = q.Record
	}
	r.Body = rec
	switch KindOf(rec) {
	case KindVersioned:
		v, err := DecodeVersioned(rec)
		if err != nil {
			return Request{}, err
		}
		r.Format, r.Plan, r.SQLLimits = v.Format, v.Plan, v.SQLLimits
		rec = v.Record
	case KindCaptureRowChanges:
		r.Format = FormatCaptureRowChanges
		rec = rec[1:]
	}
	if KindOf(rec) == KindIdempotent {
		i, err := DecodeIdempotent(rec)
		if err != nil {
			return Request{}, err
		}
		r.Principal, r.Key = i.Principal, i.Key
		rec = i.Record
	}
	r.Keyed = rec
	if KindOf(rec) == KindGuarded {
		g, err := DecodeGuarded(rec)
		if err != nil {
			return Request{}, err
		}
		r.Rules = g.Rules
		rec = g.Record
	}
	r.Operation = rec
	return r, nil
}

// Idempotent returns the request's principal and idempotency key, together with the record that the key
// covers.
func (r *Request) Idempotent() *Idempotent {
	return &Idempotent{Principal: r.Principal, Key: r.Key, Record: r.Keyed}
}
