package record

import (
	"cmp"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Limits that no setting can raise.
const (
	MaxKeyLen        = 64 << 10 // bytes of a key
	MaxCollectionLen = 200      // bytes of a collection's name
	MaxIDLen         = 64 << 10 // bytes of a point's id
)

// Record is a record that a client can write.
type Record interface {
	Append(dst []byte) []byte
	validate() error
	size() int // upper bound of the encoded size
}

// Validate returns an error if r must not be proposed, whatever the data is. For a batch, it
// has the index of the first invalid operation. SQL is checked by package sqlite.
func Validate(r Record) error { return r.validate() }

// Encode returns the encoded record, in memory that nobody else uses.
func Encode(r Record) []byte { return r.Append(make([]byte, 0, r.size())) }

// overhead is the maximum size of an encoded record, or of an item in one, without its
// byte strings.
const overhead = 48

func (p *StatePut) validate() error {
	switch err := checkKey(p.Key); {
	case err != nil:
		return err
	case len(p.Value) == 0:
		return fault.New(fault.InvalidArgument, "value is empty")
	case p.KeepTTL && p.TTL.Set:
		return fault.New(fault.InvalidArgument, "keep_ttl and ttl_ms exclude each other: send one of them")
	}
	return nil
}

func (p *StatePut) size() int          { return overhead + len(p.Key) + len(p.Value) }
func (d *StateDelete) validate() error { return checkKey(d.Key) }
func (d *StateDelete) size() int       { return overhead + len(d.Key) }
func (k *StateCheck) validate() error  { return checkKey(k.Key) }
func (k *StateCheck) size() int        { return overhead + len(k.Key) }

func (p *DocPatch) validate() error {
	if err := checkDocumentKey(p.Key); err != nil || len(p.Patch) > 0 {
		return err
	}
	return fault.New(fault.InvalidArgument, "patch is empty")
}

func (p *DocPatch) size() int        { return overhead + len(p.Key) + len(p.Patch) }
func (d *DocDelete) validate() error { return checkCollection(d.Collection) }
func (d *DocDelete) size() int       { return overhead + len(d.Collection) + len(d.Filter) }

func (b *StateBatch) validate() error {
	if err := checkBatch(len(b.Puts)); err != nil {
		return err
	}
	for i := range b.Puts {
		if err := b.Puts[i].validate(); err != nil {
			return fault.InOperation(err, i)
		}
	}
	return nil
}

func (b *StateBatch) size() int {
	size := overhead
	for i := range b.Puts {
		size += b.Puts[i].size()
	}
	return size
}

func (v *VectorCreate) validate() error {
	switch err := checkCollection(v.Collection); {
	case err != nil:
		return err
	case v.Dim == 0 || v.Dim > MaxDim:
		return fault.New(fault.InvalidArgument, "invalid dim: %d, it must be from 1 to %d", v.Dim, MaxDim)
	case v.Metric.String() == "":
		return fault.New(fault.InvalidArgument, "unknown metric %d", v.Metric)
	}
	return nil
}

func (v *VectorCreate) size() int     { return overhead + len(v.Collection) }
func (v *VectorDrop) validate() error { return checkCollection(v.Collection) }
func (v *VectorDrop) size() int       { return overhead + len(v.Collection) }

func (v *VectorPut) validate() error {
	return cmp.Or(checkCollection(v.Collection), checkID(v.ID), checkVector(v.Vector))
}

func (v *VectorPut) size() int {
	return overhead + len(v.Collection) + len(v.ID) + len(v.Vector) + len(v.Meta)
}

func (v *VectorUpdate) validate() error {
	err := cmp.Or(checkCollection(v.Collection), checkID(v.ID))
	if err == nil && len(v.Vector) > 0 {
		err = checkVector(v.Vector)
	}
	return err
}

func (v *VectorUpdate) size() int {
	return overhead + len(v.Collection) + len(v.ID) + len(v.Vector) + len(v.Meta)
}

func (v *VectorDelete) validate() error { return cmp.Or(checkCollection(v.Collection), checkID(v.ID)) }
func (v *VectorDelete) size() int       { return overhead + len(v.Collection) + len(v.ID) }

func (v *VectorPutBatch) validate() error {
	if err := cmp.Or(checkBatch(len(v.Items)), checkCollection(v.Collection)); err != nil {
		return err
	}
	for i := range v.Items {
		if err := cmp.Or(checkID(v.Items[i].ID), checkVector(v.Items[i].Vector)); err != nil {
			return fault.InOperation(err, i)
		}
	}
	return nil
}

func (v *VectorPutBatch) size() int {
	size := overhead + len(v.Collection)
	for i := range v.Items {
		size += v.Items[i].size()
	}
	return size
}

func (v *VectorDeleteBatch) validate() error {
	if err := cmp.Or(checkBatch(len(v.IDs)), checkCollection(v.Collection)); err != nil {
		return err
	}
	for i, id := range v.IDs {
		if err := checkID(id); err != nil {
			return fault.InOperation(err, i)
		}
	}
	return nil
}

func (v *VectorDeleteBatch) size() int {
	size := overhead + len(v.Collection)
	for _, id := range v.IDs {
		size += overhead + len(id)
	}
	return size
}

func (v *VectorDeleteMatching) validate() error { return (*DocDelete)(v).validate() }
func (v *VectorDeleteMatching) size() int       { return (*DocDelete)(v).size() }
func (v *VectorVacuum) validate() error         { return checkCollection(v.Collection) }
func (v *VectorVacuum) size() int               { return overhead + len(v.Collection) }
func (x *SQLExec) validate() error              { return nil }
func (t *Tx) validate() error                   { return nil }
func (i *Idempotent) validate() error           { return nil }

func (x *SQLExec) size() int {
	size := overhead
	for i := range x.Statements {
		size += overhead + len(x.Statements[i].SQL)
		for j := range x.Statements[i].Params {
			size += overhead + len(x.Statements[i].Params[j].Bytes)
		}
	}
	return size
}

func (t *Tx) size() int {
	size := overhead
	for _, op := range t.Operations {
		size += overhead + len(op)
	}
	return size
}

func (i *Idempotent) size() int { return overhead + len(i.Principal) + len(i.Key) + len(i.Record) }
func checkKey(key []byte) error { return checkText("key", key, MaxKeyLen) }
func checkID(id []byte) error   { return checkText("id", id, MaxIDLen) }

func checkText(what string, text []byte, most int) error {
	switch {
	case len(text) == 0:
		return fault.New(fault.InvalidArgument, "%s is empty", what)
	case len(text) > most:
		return fault.New(fault.InvalidArgument, "%s has %d bytes, at most %d are allowed", what, len(text), most)
	case !utf8.Valid(text):
		return fault.New(fault.InvalidArgument, "%s is not valid UTF-8", what)
	}
	return nil
}

func checkCollection(name []byte) error {
	if len(name) > MaxCollectionLen || !CollectionName(name) {
		return fault.New(fault.InvalidArgument, "a collection's name is 1 to %d of the characters A-Z a-z 0-9 _ . - without a leading dot", MaxCollectionLen)
	}
	return nil
}

func checkBatch(operations int) error {
	switch {
	case operations == 0:
		return fault.New(fault.InvalidArgument, "a batch needs at least one operation")
	case operations > MaxBatch:
		return fault.New(fault.PayloadTooLarge, "batch has %d operations, at most %d are allowed", operations, MaxBatch)
	}
	return nil
}

func checkVector(b []byte) error {
	switch n := len(b) / 4; {
	case len(b)%4 != 0:
		return fault.New(fault.InvalidArgument, "vector has %d bytes, which is no multiple of 4", len(b))
	case n == 0:
		return fault.New(fault.DimMismatch, "vector has 0 values, every collection needs at least 1")
	case n > MaxDim:
		return fault.New(fault.InvalidArgument, "vector has %d values, at most %d are allowed", n, MaxDim)
	case !FiniteVector(b):
		return fault.New(fault.InvalidArgument, "vector has a value that is not a finite 32-bit float")
	}
	return nil
}
