package hrana

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json/v2"
	"maps"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// pragmaTTL is how long the cluster stores the pragma.
	pragmaTTL = time.Hour
	// minRenewalInterval is how long a repeated pragma causes no write. Some clients send it on every connection.
	minRenewalInterval = time.Minute
)

// A storedPragma records that a credential has sent PRAGMA foreign_keys=OFF. It is kept in a key, because the statements
// for which the pragma is meant may arrive on other streams and nodes. A stored pragma is replaced, never modified.
type storedPragma struct {
	// Tables holds the tables that existed at the pragma. A table that is dropped leaves the set unless it has been copied,
	// because the copy then takes its name.
	Tables tableSet `json:"tables"`
	// OnlySender identifies the only stream that has sent the pragma. It is 0 if there are several, or once a table has
	// been copied or dropped.
	OnlySender uint32 `json:"owner,omitzero"`
	// OutsideTx is true if the pragma was sent outside a transaction. As in SQLite, no transaction can then revoke it.
	OutsideTx bool `json:"lasting"`
	// ProtectedDrop is true once the stored pragma has protected the drop of a parent table.
	ProtectedDrop bool `json:"used"`
	// Copies maps each table whose rows have been copied to the tables that have received them. A table that is
	// mapped to itself awaits its drop too, but its copy is not known to be a replacement.
	Copies map[uint32]tableSet `json:"copies,omitempty"`
	// FailedCopies maps each table whose rows could not be copied to the table that should have received them.
	FailedCopies map[uint32]uint32 `json:"failed_copies,omitempty"`
	// Replaced is the stored pragma that the pragma of the stream ReplacedBy has replaced. That stream can restore it
	// with its expiry.
	Replaced   *storedPragma `json:"earlier,omitzero"`
	ReplacedBy uint32        `json:"sender,omitzero"`
	Expires    time.Time     `json:"expires,omitzero"`
}

// pragmaView is one request's view of its credential's stored pragma. The request loads the stored pragma when a
// statement needs it, and saves it at the end, so a pragma that the same request revokes causes no write.
type pragmaView struct {
	current *storedPragma // nil if there is no stored pragma
	// sentOff is true if this request has sent the pragma and has not revoked it. beforeOff is the stored pragma before
	// that.
	sentOff   bool
	beforeOff *storedPragma

	// The other fields describe the key as the request has found it. stored is nil if there was no key.
	loaded   bool
	stored   []byte
	revision uint64
	expires  time.Time
}

// edit replaces the current stored pragma by a copy that may be modified, and returns the copy.
func (m *pragmaView) edit() *storedPragma {
	next := *m.current
	next.Replaced, next.ReplacedBy = nil, 0
	next.Copies, next.FailedCopies = maps.Collect(maps.All(next.Copies)), maps.Collect(maps.All(next.FailedCopies))
	m.current = &next
	return &next
}

// turnOff notes PRAGMA foreign_keys=OFF. sender identifies its stream, and is 0 if that stream cannot revoke it later.
func (m *pragmaView) turnOff(now *schema, sender uint32, inTx bool) {
	if !m.sentOff {
		m.beforeOff = m.current
	}
	next := &storedPragma{Tables: now.tables, OnlySender: sender, OutsideTx: !inTx}
	if r := m.current; r != nil {
		if r.OnlySender != sender {
			next.OnlySender = 0
		}
		next.OutsideTx = next.OutsideTx || r.OutsideTx
		next.Copies, next.FailedCopies = r.Copies, r.FailedCopies
		// Another connection may repeat the pragma in the middle of a rebuild, whose new table must remain new. No table
		// refers to that one yet, so a list that lacks a parent is left over from earlier work.
		if created := now.tables.without(r.Tables); !created.overlaps(now.parents) {
			next.Tables = now.tables.without(created)
		}
		if sender != 0 && r.ReplacedBy == sender {
			next.Replaced, next.ReplacedBy = r.Replaced, sender
		} else if sender != 0 && !m.sentOff && (r.ProtectedDrop || r.OnlySender != next.OnlySender || !m.wasJustRenewed()) {
			next.Replaced, next.ReplacedBy = m.edit(), sender
			next.Replaced.Expires = m.expires
		}
	}
	m.current, m.sentOff = next, true
}

// turnOn notes PRAGMA foreign_keys=ON. It keeps an unused stored pragma of an earlier request unless sender is its only
// sender, because many applications send this pragma on every connection, also while a migration runs.
func (m *pragmaView) turnOn(sender uint32, inTx, awaitsDrop, isEmptyPair bool) {
	if inTx && m.current.OutsideTx || awaitsDrop {
		return
	}
	if m.sentOff && !m.current.ProtectedDrop {
		m.current = m.beforeOff
	}
	m.sentOff = false
	if r := m.current; r != nil && isEmptyPair && r.Replaced != nil && r.ReplacedBy == sender {
		m.current = r.Replaced
	}
	if r := m.current; r != nil && (r.ProtectedDrop && !isEmptyPair || r.OnlySender != 0 && r.OnlySender == sender) {
		m.current = nil
	}
}

// pragmaKey returns the key of the client's stored pragma. A token's principal is a hash of its claims, but that of an API
// key is a hash of the secret, against which a reader of the name could test guesses.
func (c Client) pragmaKey() []byte {
	if c.Trusted {
		return []byte(record.StoredPragmaPrefix + "key")
	}
	return hex.AppendEncode([]byte(record.StoredPragmaPrefix), c.Principal)
}

// load reads the stored pragma, unless the request has done so already. A client that cannot write has none.
func (m *pragmaView) load(ctx context.Context, d *database) error {
	if m.loaded || d.ReadOnly != nil {
		return nil //nolint:nilerr // ReadOnly concerns only writes
	}
	err := d.retry(ctx, func() (uint64, error) {
		item, offset, err := d.Keys.Get(ctx, string(d.pragmaKey()), node.Read{Linearizable: true})
		if err == nil {
			m.stored, m.revision, m.expires = []byte(item.Value()), item.Revision, time.UnixMilli(int64(item.ExpiresAt))
		}
		return offset, err
	})
	switch {
	case err == nil:
		m.current = &storedPragma{}
		_ = json.Unmarshal(m.stored, m.current) // Whatever an administrator has put there, the key protects rows.
	case !fault.Is(err, fault.NotFound):
		return err
	}
	m.loaded = true
	return nil
}

// exists reports whether the client has a stored pragma. Unlike load, it does not ask the leader, so it may miss a pragma
// that was sent after the request's last write.
func (m *pragmaView) exists(ctx context.Context, d *database) bool {
	if m.loaded {
		return m.current != nil
	}
	_, _, err := d.Keys.Get(ctx, string(d.pragmaKey()), node.Read{MinOffset: d.totals.Offset})
	return !fault.Is(err, fault.NotFound)
}

// save stores what the request has changed. It continues even if ctx has ended.
func (m *pragmaView) save(ctx context.Context, d *database) error {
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

// merge combines the request's stored pragma with the one that another request has stored meanwhile, so that no copy is
// lost.
func (m *pragmaView) merge(ctx context.Context, d *database) error {
	mine, theirs := m.edit(), pragmaView{}
	if err := theirs.load(ctx, d); err != nil {
		return err
	}
	m.stored, m.revision, m.expires = theirs.stored, theirs.revision, theirs.expires
	mine.OnlySender, mine.Expires = 0, time.Time{} // The other request may have renewed the stored pragma.
	if r := theirs.current; r != nil {
		mine.ProtectedDrop, mine.OutsideTx = mine.ProtectedDrop && r.ProtectedDrop, mine.OutsideTx || r.OutsideTx // A pragma may have begun another migration.
		maps.Copy(mine.Copies, r.Copies)
		maps.Copy(mine.FailedCopies, r.FailedCopies)
	}
	return nil
}

func (m *pragmaView) wasJustRenewed() bool {
	return (pragmaTTL - time.Until(m.expires)).Abs() < minRenewalInterval
}

// store brings the key up to date, unless another request has changed it.
func (m *pragmaView) store(ctx context.Context, d *database) error {
	key, revision := d.pragmaKey(), record.Some(m.revision)
	value, _ := json.Marshal(m.current, json.Deterministic(true)) // A stored pragma can always be encoded.
	if m.current == nil && m.stored == nil || bytes.Equal(value, m.stored) && (m.wasJustRenewed() || !m.sentOff) {
		return nil
	}
	return d.retry(ctx, func() (uint64, error) {
		if m.current == nil {
			res, err := d.Keys.Delete(ctx, record.StateDelete{Key: key, IfRevision: revision}, nil)
			return res.Offset, err
		}
		put := record.StatePut{Key: key, Value: value, IfRevision: revision, KeepTTL: true}
		if end := m.current.Expires; m.sentOff || m.stored == nil || !end.IsZero() {
			life := time.Until(cmp.Or(end, time.Now().Add(pragmaTTL)))
			put.KeepTTL, put.TTL = false, record.Some(uint64(max(life.Milliseconds(), 1)))
		}
		res, err := d.Keys.Put(ctx, put, nil)
		return res.Offset, err
	})
}
