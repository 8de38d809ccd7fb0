package hrana

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// reminderLife is how long the cluster remembers the pragma.
	reminderLife = time.Hour
	// renewalPause is how long a repeated pragma causes no write. Some clients send it on every connection.
	renewalPause = time.Minute
)

// A reminder records that a credential has sent PRAGMA foreign_keys=OFF. It is stored in a key, because the statements
// for which the pragma is meant may arrive on other streams and nodes. A reminder is replaced, never modified.
type reminder struct {
	// Tables holds the tables that existed at the pragma. A table that is dropped leaves the set unless it has been copied,
	// because the copy then takes its name.
	Tables tableSet `json:"tables"`
	// Owner identifies the only stream that has sent the pragma. It is 0 if there are several, or once a table has been
	// copied or dropped.
	Owner uint32 `json:"owner,omitzero"`
	// Lasting is true if the pragma was sent outside a transaction. As in SQLite, no transaction can then revoke it.
	Lasting bool `json:"lasting"`
	// Used is true once the reminder has protected the drop of a parent table.
	Used bool `json:"used"`
	// Copies maps each table whose rows have been copied to the tables that have received them. A table that is
	// mapped to itself awaits its drop too, but its copy is not known to be a replacement.
	Copies map[uint32]tableSet `json:"copies,omitempty"`
	// FailedCopies maps each table whose rows could not be copied to the table that should have received them.
	FailedCopies map[uint32]uint32 `json:"failed_copies,omitempty"`
	// Earlier is the reminder that the pragma of the stream Sender has replaced. That stream can restore it with its expiry.
	Earlier *reminder `json:"earlier,omitzero"`
	Sender  uint32    `json:"sender,omitzero"`
	Expires time.Time `json:"expires,omitzero"`
}

// memory is one request's view of its credential's reminder. The request loads the reminder when a statement needs it,
// and saves it at the end, so a pragma that the same request revokes causes no write.
type memory struct {
	current *reminder // nil if there is no reminder
	// fresh is true if this request has sent the pragma and has not revoked it. earlier is the reminder before that.
	fresh   bool
	earlier *reminder

	// The other fields describe the key as the request has found it. stored is nil if there was no key.
	loaded   bool
	stored   []byte
	revision uint64
	expires  time.Time
}

// edit replaces the current reminder by a copy that may be modified, and returns the copy.
func (m *memory) edit() *reminder {
	next := *m.current
	next.Earlier, next.Sender = nil, 0
	next.Copies, next.FailedCopies = maps.Collect(maps.All(next.Copies)), maps.Collect(maps.All(next.FailedCopies))
	m.current = &next
	return &next
}

// turnOff notes PRAGMA foreign_keys=OFF. sender identifies its stream, and is 0 if that stream cannot revoke it later.
func (m *memory) turnOff(now *schema, sender uint32, inTx bool) {
	if !m.fresh {
		m.earlier = m.current
	}
	next := &reminder{Tables: now.tables, Owner: sender, Lasting: !inTx}
	if r := m.current; r != nil {
		if r.Owner != sender {
			next.Owner = 0
		}
		next.Lasting = next.Lasting || r.Lasting
		next.Copies, next.FailedCopies = r.Copies, r.FailedCopies
		// Another connection may repeat the pragma in the middle of a rebuild, whose new table must remain new. No table
		// refers to that one yet, so a list that lacks a parent is left over from earlier work.
		if created := now.tables.without(r.Tables); !created.overlaps(now.parents) {
			next.Tables = now.tables.without(created)
		}
		if sender != 0 && r.Sender == sender {
			next.Earlier, next.Sender = r.Earlier, sender
		} else if sender != 0 && !m.fresh && (r.Used || r.Owner != next.Owner || !m.isRecent()) {
			next.Earlier, next.Sender = m.edit(), sender
			next.Earlier.Expires = m.expires
		}
	}
	m.current, m.fresh = next, true
}

// turnOn notes PRAGMA foreign_keys=ON. It keeps an unused reminder of an earlier request unless sender is its owner,
// because many applications send this pragma on every connection, also while a migration runs.
func (m *memory) turnOn(sender uint32, inTx, awaitsDrop, isEmptyPair bool) {
	if inTx && m.current.Lasting || awaitsDrop {
		return
	}
	if m.fresh && !m.current.Used {
		m.current = m.earlier
	}
	m.fresh = false
	if r := m.current; r != nil && isEmptyPair && r.Earlier != nil && r.Sender == sender {
		m.current = r.Earlier
	}
	if r := m.current; r != nil && (r.Used && !isEmptyPair || r.Owner != 0 && r.Owner == sender) {
		m.current = nil
	}
}

// reminderKey returns the key of the client's reminder. A token's principal is a hash of its claims, but that of an API
// key is a hash of the secret, against which a reader of the name could test guesses.
func (c Client) reminderKey() []byte {
	if c.Trusted {
		return []byte(record.ReminderPrefix + "key")
	}
	return hex.AppendEncode([]byte(record.ReminderPrefix), c.Principal)
}

// load reads the reminder, unless the request has done so already. A client that cannot write has none.
func (m *memory) load(ctx context.Context, d *database) error {
	if m.loaded || d.ReadOnly != nil {
		return nil //nolint:nilerr // ReadOnly concerns only writes
	}
	err := d.retry(ctx, func() (uint64, error) {
		item, offset, err := d.Keys.Get(ctx, string(d.reminderKey()), node.Read{Linearizable: true})
		if err == nil {
			m.stored, m.revision, m.expires = []byte(item.Value()), item.Revision, time.UnixMilli(int64(item.ExpiresAt))
		}
		return offset, err
	})
	switch {
	case err == nil:
		m.current = &reminder{}
		_ = json.Unmarshal(m.stored, m.current) // Whatever an administrator has put there, the key protects rows.
	case !fault.Is(err, fault.NotFound):
		return err
	}
	m.loaded = true
	return nil
}

// exists reports whether the client has a reminder. Unlike load, it does not ask the leader, so it may miss a pragma
// that was sent after the request's last write.
func (m *memory) exists(ctx context.Context, d *database) bool {
	if m.loaded {
		return m.current != nil
	}
	_, _, err := d.Keys.Get(ctx, string(d.reminderKey()), node.Read{MinOffset: d.totals.Offset})
	return !fault.Is(err, fault.NotFound)
}

// save stores what the request has changed. It continues even if ctx has ended.
func (m *memory) save(ctx context.Context, d *database) error {
	if !m.loaded {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), node.DefaultSQLTimeout)
	defer cancel()
	err := m.store(ctx, d)
	for fault.Is(err, fault.RevisionMismatch) && m.current != nil {
		if err = m.merge(ctx, d); err == nil {
			err = m.store(ctx, d)
		}
	}
	return err
}

// merge combines the request's reminder with the one that another request has stored meanwhile, so that no copy is lost.
func (m *memory) merge(ctx context.Context, d *database) error {
	mine, theirs := m.edit(), memory{}
	if err := theirs.load(ctx, d); err != nil {
		return err
	}
	m.stored, m.revision, m.expires = theirs.stored, theirs.revision, theirs.expires
	mine.Owner, mine.Expires = 0, time.Time{} // The other request may have renewed the reminder.
	if r := theirs.current; r != nil {
		mine.Used, mine.Lasting = mine.Used && r.Used, mine.Lasting || r.Lasting // A pragma may have begun another migration.
		maps.Copy(mine.Copies, r.Copies)
		maps.Copy(mine.FailedCopies, r.FailedCopies)
	}
	return nil
}

func (m *memory) isRecent() bool { return (reminderLife - time.Until(m.expires)).Abs() < renewalPause }

// store brings the key up to date, unless another request has changed it.
func (m *memory) store(ctx context.Context, d *database) error {
	key, revision := d.reminderKey(), record.Some(m.revision)
	value, _ := json.Marshal(m.current, json.Deterministic(true)) // A reminder can always be encoded.
	if m.current == nil && m.stored == nil || bytes.Equal(value, m.stored) && (m.isRecent() || !m.fresh) {
		return nil
	}
	return d.retry(ctx, func() (uint64, error) {
		if m.current == nil {
			res, err := d.Keys.Delete(ctx, record.StateDelete{Key: key, IfRevision: revision}, nil)
			return res.Offset, err
		}
		put := record.StatePut{Key: key, Value: value, IfRevision: revision, KeepTTL: true}
		if end := m.current.Expires; m.fresh || m.stored == nil || !end.IsZero() {
			life := time.Until(cmp.Or(end, time.Now().Add(reminderLife)))
			put.KeepTTL, put.TTL = false, record.Some(uint64(max(life.Milliseconds(), 1)))
		}
		res, err := d.Keys.Put(ctx, put, nil)
		return res.Offset, err
	})
}
