package record

import "github.com/kissvdb/kissvdb/internal/fault"

// StateAdd adds to the integer that a key holds; an absent key counts as 0. It is refused if the
// sum is not between Min and Max. Layout: kind, flags, key, by, min, max, [ttl]; the signed
// numbers are zigzag encoded.
type StateAdd struct {
	Key          []byte
	By, Min, Max int64
	TTL          Optional // the time to live in ms, used only if the record creates the key
}

// Append appends the encoded record to dst.
func (a *StateAdd) Append(dst []byte) []byte {
	dst = AppendBytes(append(dst, byte(KindStateAdd), a.TTL.flag(flagTTL)), a.Key)
	return a.TTL.append(appendInt(appendInt(appendInt(dst, a.By), a.Min), a.Max))
}

// DecodeStateAdd parses a record of KindStateAdd. Key is a slice of rec.
func DecodeStateAdd(rec []byte) (StateAdd, error) {
	r := Reader{b: rec}
	expectKind(&r, KindStateAdd)
	flags := r.flags(flagTTL, "add flags")
	a := StateAdd{Key: r.Bytes("add key"), By: r.int("add by"), Min: r.int("add min"), Max: r.int("add max")}
	a.TTL = r.optional(flags, flagTTL, "add ttl")
	return a, r.Done("add")
}

func (a *StateAdd) validate() error {
	if a.Min > a.Max {
		return fault.New(fault.InvalidArgument, "min is %d, which is above max, %d", a.Min, a.Max)
	}
	return checkKey(a.Key)
}

func (a *StateAdd) size() int { return overhead + len(a.Key) }

// StateTouch sets the expiry of a key that exists, and keeps its value and revision. Layout: kind,
// flags, key, ttl, [if_revision].
type StateTouch struct {
	Key        []byte
	TTL        uint64
	IfRevision Optional
}

// Append appends the encoded record to dst.
func (t *StateTouch) Append(dst []byte) []byte {
	dst = AppendBytes(append(dst, byte(KindStateTouch), t.IfRevision.flag(flagIfRevision)), t.Key)
	return t.IfRevision.append(AppendUint(dst, t.TTL))
}

// DecodeStateTouch parses a record of KindStateTouch. Key is a slice of rec.
func DecodeStateTouch(rec []byte) (StateTouch, error) {
	r := Reader{b: rec}
	expectKind(&r, KindStateTouch)
	flags := r.flags(flagIfRevision, "touch flags")
	t := StateTouch{Key: r.Bytes("touch key"), TTL: r.Uint("touch ttl")}
	t.IfRevision = r.optional(flags, flagIfRevision, "touch if_revision")
	return t, r.Done("touch")
}

func (t *StateTouch) validate() error { return checkKey(t.Key) }
func (t *StateTouch) size() int       { return overhead + len(t.Key) }
