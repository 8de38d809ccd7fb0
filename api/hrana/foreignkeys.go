package hrana

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// PRAGMA foreign_keys=OFF affects all writes of its own stream or transaction. On the other streams of its credential,
// it affects only DROP TABLE; see storedPragma, and docs/decisions/0061-libsql-rebuilds.md.

var (
	foreignKeysOn        = record.SQLStatement{SQL: []byte("PRAGMA foreign_keys=ON")}
	foreignKeysOff       = record.SQLStatement{SQL: []byte("PRAGMA foreign_keys=OFF")}
	foreignKeysUnchecked = record.SQLStatement{SQL: []byte("PRAGMA foreign_keys=UNCHECKED")}
)

// violation is the code of a write that would leave rows without their parent.
const violation = "SQLITE_CONSTRAINT_FOREIGNKEY"

// maxPragmaWait limits the wait for the stored pragma if a statement's result does not depend on it. For example,
// PRAGMA foreign_keys=ON also succeeds without a quorum.
const maxPragmaWait = time.Second

// keysAreOff reports whether the stream or its transaction has turned foreign keys off.
func (st *state) keysAreOff() bool { return st.ForeignKeysOff || st.Tx.ForeignKeysOff }

// setForeignKeys runs PRAGMA foreign_keys with a value. SQLite ignores this pragma inside a transaction, but migration
// tools send it there, so it holds until the end of the transaction unless the stream has turned foreign keys off.
func (s *stream) setForeignKeys(ctx context.Context, st *statement) error {
	s.sentOn, s.sentOff = st.On, s.sentOff || !st.On
	if !st.On && !s.keysAreOff() {
		s.Requests |= isIdle
	}
	switch {
	case s.Tx.ID == "":
		s.ForeignKeysOff = !st.On
	case s.ForeignKeysOff:
		return nil
	default:
		if err := s.switchKeys(ctx, st.SQLStatement, st.On); err != nil {
			return err
		}
	}
	if st.On {
		s.forget(ctx)
	} else if s.db.ReadOnly == nil {
		return s.remember(ctx)
	}
	return nil
}

// switchKeys runs pragma, which turns foreign keys on or off, in the open transaction.
func (s *stream) switchKeys(ctx context.Context, pragma record.SQLStatement, on bool) error {
	if s.Tx.ForeignKeysOff != on || s.db.ReadOnly != nil {
		return nil //nolint:nilerr // a read-only client cannot drop tables, so it does not need the pragma
	}
	_, err := s.db.exec(ctx, s.Tx.ID, pragma)
	if s.noteOutcome(err) == nil {
		s.Tx.ForeignKeysOff = !on
	} else if sqliteCode(err) == sqlite.ErrReadOnly.SQLiteCode {
		return nil // The pragma does not matter in a read-only transaction.
	}
	return err
}

func (s *stream) remember(ctx context.Context) error {
	if err := s.pragma.load(ctx, &s.db); err != nil {
		return err
	}
	now, err := s.db.schema(ctx, s.Tx.ID)
	if s.noteOutcome(err) != nil {
		return err
	}
	if !s.endsWithClose && s.id() == 0 {
		s.Requests |= (1 + rand.Uint64N(1<<31-1)) << 32
	}
	s.pragma.turnOff(now, s.id(), s.Tx.ID != "")
	return nil
}

func (s *stream) forget(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxPragmaWait)
	defer cancel()
	if s.pragma.load(ctx, &s.db) != nil || s.pragma.current == nil {
		return
	}
	awaitsDrop := len(s.pragma.current.Copies) > 0 && s.Requests&isIdle == 0
	if awaitsDrop { // The copy may have been rolled back, or dropped by other means.
		now, err := s.db.schema(ctx, s.Tx.ID)
		awaitsDrop = err != nil || s.pragma.edit().awaitsDrop(now)
	}
	s.pragma.turnOn(s.id(), s.Tx.ID != "", awaitsDrop, s.Requests&isIdle != 0)
	s.Requests &^= isIdle
}

// savePragma is called at the end of a request. If it cannot store a pragma, the whole request must fail, because a
// client that took its pragma for accepted would go on to drop tables.
func (s *stream) savePragma(ctx context.Context) error {
	err := s.pragma.save(ctx, &s.db)
	if err == nil || !s.pragma.sentOff {
		return nil
	}
	s.close(ctx)
	const failed = "the cluster cannot remember PRAGMA foreign_keys=OFF"
	if s.db.wrote || s.resumed != "" {
		return fault.New(fault.Timeout, "%s, but other statements may have taken effect: %v", failed, err)
	}
	return fault.New(fault.CodeOf(err), "%s: %v", failed, err)
}

// exec runs statements atomically after checking that the client may write, and applies the stream's foreign key
// setting.
func (s *stream) exec(ctx context.Context, statements ...record.SQLStatement) ([]record.SQLResult, error) {
	switch {
	case s.db.ReadOnly != nil:
		return nil, s.db.ReadOnly
	case !s.ForeignKeysOff:
	case s.Tx.ID == "":
		results, err := s.execAfter(ctx, foreignKeysOff, statements...)
		// In the middle of a rebuild, a parent may lack the unique index that makes its children's keys valid.
		if sqltext.IsKeyError(err) && !slices.ContainsFunc(statements, mayChangeRows) {
			return s.execAfter(ctx, foreignKeysUnchecked, statements...)
		}
		return results, err
	default:
		// Sending the pragma at BEGIN would have taken the write lock too early.
		if err := s.switchKeys(ctx, foreignKeysOff, false); err != nil {
			return nil, err
		}
	}
	results, err := s.db.exec(ctx, s.Tx.ID, statements...)
	return results, s.noteOutcome(err)
}

// mayChangeRows reports whether st may change the rows of an existing table.
func mayChangeRows(st record.SQLStatement) bool {
	c := sqlchange.Parse(string(st.SQL))
	return c.Op != sqlchange.OpCreate && c.Op != sqlchange.OpRename && (c.Op != sqlchange.OpDrop || c.Type == "table")
}

// execAfter runs a pragma and statements as one record, outside a transaction. It returns the statements' results.
func (s *stream) execAfter(
	ctx context.Context, pragma record.SQLStatement, statements ...record.SQLStatement,
) ([]record.SQLResult, error) {
	results, err := s.db.exec(ctx, "", slices.Concat([]record.SQLStatement{pragma}, statements)...)
	if err != nil {
		return nil, err
	}
	return results[1:], nil
}

// execProtected is like exec, but applies the credential's stored pragma to the drops in group. Unless foreign keys are
// off, such a drop needs another setting than the statements around it, and must be the only statement.
func (s *stream) execProtected(ctx context.Context, group []*statement) ([]record.SQLResult, error) {
	switch first := group[0]; {
	case first.drops == nil || s.pragma.current == nil || len(group) > 1 || s.meansCascade(first):
	case s.Tx.ID == "":
		return s.dropAndCommit(ctx, first)
	case !s.keysAreOff():
		return s.dropInTransaction(ctx, first)
	}
	texts := make([]record.SQLStatement, len(group))
	for i, st := range group {
		texts[i] = st.SQLStatement
	}
	return s.exec(ctx, texts...)
}

// dropInTransaction runs a drop with foreign keys off if a table refers to the dropped one. The commit then checks all
// foreign keys. The pragmas are steps of their own, because a step that changes the setting and fails ends the transaction.
func (s *stream) dropInTransaction(ctx context.Context, drop *statement) ([]record.SQLResult, error) {
	// This pragma only takes the write lock, so that no other writer can invalidate the read of the schema.
	if _, err := s.exec(ctx, foreignKeysOn); err != nil {
		return nil, err
	}
	now, err := s.db.schema(ctx, s.Tx.ID)
	if s.noteOutcome(err) != nil {
		return nil, err
	}
	if !drop.drops.overlaps(now.parents) && !drop.drops.overlaps(now.recursive) {
		return s.exec(ctx, drop.SQLStatement)
	}
	if err := s.switchKeys(ctx, foreignKeysOff, false); err != nil {
		return nil, err
	}
	results, err := s.exec(ctx, drop.SQLStatement)
	switchErr := s.switchKeys(ctx, foreignKeysOn, true)
	return results, s.noteOutcome(cmp.Or(err, switchErr))
}

// dropAndCommit runs a drop outside a transaction, with foreign keys off. The schema decides only whether the drop may
// leave orphans, so no row is deleted if the schema changes before the drop has the write lock.
func (s *stream) dropAndCommit(ctx context.Context, drop *statement) ([]record.SQLResult, error) {
	now, err := s.db.schema(ctx, "")
	if err != nil {
		return nil, err
	}
	isParent := drop.drops.overlaps(now.parents)
	pragma := foreignKeysOff
	if isParent && drop.drops.overlaps(now.tables) && s.isReplaced(ctx, drop.drops[0], now) {
		pragma = foreignKeysUnchecked // The children lack their parent until the new table takes its name.
	}
	results, err := s.execAfter(ctx, pragma, drop.SQLStatement)
	switch f, refused := refusal(err); {
	case refused && f.SQLiteCode == violation:
		advised := *f
		advised.Message += ": this credential has sent PRAGMA foreign_keys=OFF; " + sqltext.Remedy
		return nil, &advised
	case refused && !isParent: // A check of all foreign keys may fail for reasons that do not concern this table.
		return s.execAfter(ctx, foreignKeysUnchecked, drop.SQLStatement)
	}
	return results, err
}

// endsWithinRebuild reports whether group drops a table, and does not go on to rename another table to its name.
func endsWithinRebuild(group []*statement) bool {
	var missing tableSet
	for _, st := range group {
		missing = append(missing, st.drops...)
		if name, renames := syntax.RenamedTo(string(st.SQL)); renames {
			missing = missing.without(newTableSet(name))
		}
	}
	return len(missing) > 0
}
