package state

import (
	"errors"
	"fmt"
	"iter"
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

// Touch stages another expiry for a key.
func (s *Store) Touch(c *record.Change, t *record.StateTouch) record.Result {
	refuse := refusal(c, record.KindStateTouch)
	old := s.live(c, string(t.Key))
	if old == nil {
		return refuse(fault.New(fault.NotFound, "key not found"))
	}
	if f := authorize(c, old.Key(), record.Update, old.Value()); f != nil {
		return refuse(f)
	}
	if f := checkRevision(t.IfRevision, old, c.Time); f != nil {
		return refuse(f)
	}
	item := *old
	item.ExpiresAt = c.Deadline(record.Some(t.TTL))
	s.stage(old, &item)
	e := c.Emit(record.StateTouched)
	e.Key, e.ExpiresAt, e.Old = t.Key, item.ExpiresAt, record.Old{Known: true, Found: true, JSON: old.Value()}
	return record.Result{Kind: record.KindStateTouch, Offset: c.Offset, Revision: item.Revision, ExpiresAt: item.ExpiresAt}
}

// Insert stages a document under a generated id, which is the Value of the result.
func (s *Store) Insert(c *record.Change, d *record.DocInsert) record.Result {
	id := d.ID(c.Time, c.Offset+1)
	key := record.DocumentKey(string(d.Collection), id)
	res := s.Put(c, &record.StatePut{Key: []byte(key), Value: d.Value, TTL: d.TTL, IfRevision: record.Some(0)})
	res.Kind, res.Value = record.KindDocInsert, []byte(id)
	return res
}

// Update stages the change of the first documents that match a filter: of all of them, or of none.
// They keep their expiry. An error is fatal: a newer version wrote the update.
func (s *Store) Update(c *record.Change, r *record.DocUpdate) (record.Result, error) {
	u, err := filter.ParseUpdate(r, c.Time)
	if err != nil {
		return record.Result{}, fmt.Errorf("update: %w", err)
	}
	prefix := record.DocumentKey(string(r.Collection), "")
	var puts []record.StatePut
	candidates := s.candidates(c, r, u)
	if r.Limit == 0 {
		return record.Result{Kind: record.KindDocUpdate, Offset: c.Offset}, nil
	}
	for old := range candidates {
		c.Examined++
		if old.Expired(c.Time) || !u.Filter.Match(old.Key()[len(prefix):], old.Value()) {
			continue
		}
		value, f := updated(c, r, u, old)
		if f != nil {
			return refusal(c, record.KindDocUpdate)(f), nil
		}
		if puts = append(puts, record.StatePut{Key: []byte(old.Key()), Value: value, KeepTTL: true}); len(puts) == r.Limit {
			break
		}
	}
	res := record.Result{Kind: record.KindDocUpdate}
	for i := range puts {
		written := s.Put(c, &puts[i])
		if written.Fault != nil { // only an upsert, which is the only put
			return refusal(c, record.KindDocUpdate)(written.Fault), nil
		}
		id := string(puts[i].Key[len(prefix):])
		res.Documents = append(res.Documents, record.Document{ID: id, Value: puts[i].Value, Revision: written.Revision, ExpiresAt: written.ExpiresAt})
	}
	res.Offset = c.Offset
	return res, nil
}

// candidates returns a superset of the documents that an update matches, in its order. For an
// upsert that creates its document, that is an empty one without a revision. It starts to build the
// index that it needs, and the sequence waits for that.
func (s *Store) candidates(c *record.Change, r *record.DocUpdate, u *filter.Update) iter.Seq[*Item] {
	collection := string(r.Collection)
	if id, ok := u.ID(); ok {
		key := record.DocumentKey(collection, id)
		item := s.live(c, key)
		if item == nil && r.Upsert {
			item = newItem([]byte(key), []byte("{}"))
		}
		return func(yield func(*Item) bool) { _ = item != nil && id != "" && yield(item) }
	}
	span := u.Span()
	if span.Order == nil {
		return s.documents(record.DocumentKey(collection, ""))
	}
	return s.indexes.use(s, collection, span.Order, c.Time).span(span.From, span.To)
}

// updated returns what an update makes of a document, unless that is refused.
func updated(c *record.Change, r *record.DocUpdate, u *filter.Update, old *Item) ([]byte, *fault.Error) {
	value, refused := u.Apply(old.Value())
	if old.Revision != 0 {
		versions := []string{old.Value()}
		if refused == nil && c.Guard != nil {
			versions = append(versions, string(value))
		}
		if f := authorize(c, old.Key(), record.Update, versions...); f != nil {
			return nil, f // first, because other errors describe the document
		}
	}
	if refused != nil {
		return nil, refused
	}
	return value, chargeDocument(c, value, r.MaxBytes)
}
