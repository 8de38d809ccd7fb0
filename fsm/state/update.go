package state

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Add stages an addition to a counter.
func (s *Store) Add(c *record.Change, a *record.StateAdd) record.Result {
	refuse := refusal(c, record.KindStateAdd)
	put := record.StatePut{Key: a.Key, TTL: a.TTL}
	value := "0"
	if old := s.live(c, string(a.Key)); old != nil {
		value, put.TTL, put.KeepTTL = old.Value(), record.Optional{}, true
	}
	n, err := strconv.ParseInt(value, 10, 64)
	sum := n + a.By
	switch {
	case errors.Is(err, strconv.ErrSyntax) || strings.ContainsAny(value, ".eE"):
		return refuse(fault.New(fault.WrongType, "the value of the key is not an integer"))
	case err != nil || (sum > n) != (a.By > 0):
		return refuse(fault.New(fault.OutOfRange, "the sum would exceed 64 bits"))
	case sum < a.Min:
		return refuse(fault.New(fault.OutOfRange, "the sum would be %d, and min is %d", sum, a.Min))
	case sum > a.Max:
		return refuse(fault.New(fault.OutOfRange, "the sum would be %d, and max is %d", sum, a.Max))
	}
	put.Value = strconv.AppendInt(nil, sum, 10)
	res := s.Put(c, &put)
	res.Kind, res.Value = record.KindStateAdd, put.Value
	return res
}

// Touch stages a new expiry time for a key.
func (s *Store) Touch(c *record.Change, t *record.StateTouch) record.Result {
	refuse := refusal(c, record.KindStateTouch)
	old := s.live(c, string(t.Key))
	var denied *fault.Error
	if old != nil {
		denied = authorize(c, old.Key(), record.Update, old.Value())
	}
	if old == nil || denied != nil && concealed(c, old) {
		return refuse(fault.New(fault.NotFound, "key not found"))
	}
	if denied != nil {
		return refuse(denied)
	}
	if f := checkRevision(t.IfRevision, old, c.Time); f != nil {
		return refuse(f)
	}
	item := old.withExpiry(c.Deadline(record.Some(t.TTL)))
	s.stage(old, item)
	e := c.Emit(record.StateTouched)
	e.Key, e.ExpiresAt, e.Old = t.Key, item.ExpiresAt, record.Old{Known: true, Found: true, JSON: old.Value()}
	return record.Result{
		Kind: record.KindStateTouch, Offset: c.Offset, Revision: item.Revision, ExpiresAt: item.ExpiresAt,
	}
}

// Insert stages a document under a generated id, which is the Value of the result.
func (s *Store) Insert(c *record.Change, d *record.DocInsert) record.Result {
	id := d.ID(c.Time, c.Offset+1)
	key := record.DocumentKey(string(d.Collection), id)
	res := s.Put(c, &record.StatePut{Key: []byte(key), Value: d.Value, TTL: d.TTL, IfRevision: record.Some(0)})
	res.Kind, res.Value = record.KindDocInsert, []byte(id)
	return res
}

// Update stages an update by filter, which changes either all documents in ids or none. ids lists the
// matching documents in order or, for an upsert, the single document that the filter names. The documents
// keep their expiry times.
func (s *Store) Update(c *record.Change, r *record.DocUpdate, u *filter.Update, ids []string) record.Result {
	refuse := refusal(c, record.KindDocUpdate)
	if r.Expect.Set && uint64(len(ids)) != r.Expect.Value {
		return refuse(fault.New(fault.DocumentsMismatch,
			"expect_documents is %d, and with a limit of %d the update would change %d",
			r.Expect.Value, r.Limit, len(ids)))
	}
	prefix := record.DocumentKey(string(r.Collection), "")
	puts := make([]record.StatePut, len(ids))
	for i, id := range ids {
		key := prefix + id
		value, f := updated(c, r, u, key, s.live(c, key))
		if f != nil {
			return refuse(f)
		}
		puts[i] = record.StatePut{Key: []byte(key), Value: value, KeepTTL: true}
	}
	res := record.Result{Kind: record.KindDocUpdate}
	for i, id := range ids {
		written := s.Put(c, &puts[i])
		// Only the put of an upsert can fail here. An upsert writes a single document, so there are no
		// earlier puts to undo.
		if written.Fault != nil {
			return refuse(written.Fault)
		}
		res.Documents = append(res.Documents, record.Document{
			ID: id, Value: puts[i].Value, Revision: written.Revision, ExpiresAt: written.ExpiresAt,
		})
	}
	res.Offset = c.Offset
	return res
}

// updated applies u to old, the document under key, and returns the new value or the reason for refusing
// the update. old is nil if an upsert creates the document.
func updated(c *record.Change, r *record.DocUpdate, u *filter.Update, key string, old *Item) ([]byte, *fault.Error) {
	if old == nil {
		value, refused := u.Apply("{}")
		if refused != nil {
			return nil, refused
		}
		return value, chargeDocument(c, value, r.MaxBytes)
	}
	value, refused := u.Apply(old.Value())
	versions := []string{old.Value()}
	if refused == nil && c.Guard != nil {
		versions = append(versions, string(value))
	}
	// Check the access rules first, because other errors would reveal the content of the document.
	if denied := authorize(c, key, record.Update, versions...); denied != nil {
		if !concealed(c, old) || !r.Upsert {
			return nil, denied
		}
		if value, refused = updated(c, r, u, key, nil); refused == nil {
			refused = authorize(c, key, record.Create, string(value))
		}
		return nil, cmp.Or(refused, denied)
	}
	if refused != nil {
		return nil, refused
	}
	maxBytes := r.MaxBytes
	if c.Format >= record.FormatShrinking {
		maxBytes = max(maxBytes, uint64(len(old.Value())))
	}
	return value, chargeDocument(c, value, maxBytes)
}
