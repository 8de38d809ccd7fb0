package node

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/livequery"
)

// sqlText selects the text of a call, given its set and its name. Blobs are equal only if their bytes are, whatever
// the collation of the column is. This text is part of sqlGuard, so it must not change.
const sqlText = "SELECT CAST(sql AS BLOB) FROM kissvdb_statements WHERE set_name=?1 AND name=?2"

// leaderWait limits how long a call waits for the leader to confirm that this node has the latest texts.
const leaderWait = 4 * time.Second

// SQLCall names a text of a statement set. The sets are the rows of the table kissvdb_statements.
type SQLCall struct {
	Set, Name string
	// Bind returns the statements of a text with the values of their parameters. If there are several, at least one
	// must write. Each statement gets its own copy of the values when the sequence yields it. Bind is called again if
	// the text changes.
	Bind func(text string) (iter.Seq[record.SQLStatement], error)
	// Fallback, if not nil, takes the place of this call in CallRows and LiveCall if the leader confirms that Set lacks
	// Name. Writes and gates ignore it.
	Fallback *SQLCall
}

// lookUpFunc runs the lookup of a call. All lookups of one function see the same offset.
type lookUpFunc func(*SQLCall) (*record.SQLResult, error)

// key returns the parameters of sqlText.
func (c *SQLCall) key() record.SQLParams {
	return record.NewSQLParams(
		record.SQLValue{Type: record.SQLText, Bytes: []byte(c.Set)},
		record.SQLValue{Type: record.SQLText, Bytes: []byte(c.Name)},
	)
}

func (c *SQLCall) kind() admission.Kind { return readKind("call", c.Set).With(c.Name) }

// lookup returns the query that reads the text of c.
func (c *SQLCall) lookup() record.SQLStatement {
	return record.SQLStatement{SQL: []byte(sqlText), Params: c.key()}
}

// text returns the text of c, given the result or the error of its lookup. If there is no such text, the error has the
// code fault.Forbidden.
func (c *SQLCall) text(found *record.SQLResult, err error) (string, error) {
	if f, ok := errors.AsType[*fault.Error](err); ok && sqlite.NamesUnknownObject(f) {
		return "", fault.New(fault.Forbidden,
			"there is no set %q, because the table kissvdb_statements cannot be read: %s", c.Set, f.Message)
	}
	if err != nil {
		return "", err
	}
	if len(found.Rows) == 0 {
		return "", fault.New(fault.Forbidden, "the set %q has no statement %.100q", c.Set, c.Name)
	}
	return string(found.Rows[0][0].Bytes), nil
}

// query is like text, but returns the query that c stands for.
func (c *SQLCall) query(found *record.SQLResult, err error) (record.SQLStatement, error) {
	text, err := c.text(found, err)
	if err != nil {
		return record.SQLStatement{}, err
	}
	statements, err := c.Bind(text)
	if err != nil {
		return record.SQLStatement{}, err
	}
	var query record.SQLStatement
	for s := range statements {
		if query.SQL != nil {
			return record.SQLStatement{}, sqlite.ErrWrites
		}
		query = s
	}
	return query, nil
}

// resolve returns the call that applies, which is c or its fallback, and the query that it stands for. isLatest says
// whether lookUp sees all writes that were confirmed before the request. If the fallback is refused, resolve returns
// c's own error, which does not reveal which texts the other set has.
func (c *SQLCall) resolve(lookUp lookUpFunc, isLatest bool) (*SQLCall, record.SQLStatement, error) {
	found, err := lookUp(c)
	if err == nil && len(found.Rows) == 0 && isLatest && c.Fallback != nil {
		if q, err := c.Fallback.query(lookUp(c.Fallback)); !fault.Is(err, fault.Forbidden) {
			return c.Fallback, q, err
		}
	}
	q, err := c.query(found, err)
	return c, q, err
}

// CallRows is like Rows for a call. It also returns the query that the call stands for at the offset of the rows.
func (s *SQL) CallRows(ctx context.Context, c *SQLCall, r Read) (rows *Rows, q record.SQLStatement, err error) {
	lookUp := func(c *SQLCall) (*record.SQLResult, error) {
		found, err := rows.Query(ctx, c.lookup())
		return &found, err
	}
	err = s.confirmUnknown(ctx, c, r, func(isLatest bool) (err error) {
		if rows, err = s.rows(ctx, c.kind(), r); err != nil {
			return err
		}
		if _, q, err = c.resolve(lookUp, isLatest); err != nil {
			rows.Close()
			return s.fault(ctx, err).At(rows.Offset)
		}
		return nil
	})
	if err != nil {
		return nil, q, err
	}
	return rows, q, nil
}

// LiveCall returns the statement with which a live query follows c, or its fallback. It keeps that choice to its end.
func (s *SQL) LiveCall(ctx context.Context, c *SQLCall, r Read) (live livequery.Statement, err error) {
	bind := func(isLatest bool) error {
		return s.withLookUp(ctx, func(lookUp lookUpFunc) error {
			chosen, q, err := c.resolve(lookUp, isLatest)
			live = livequery.Statement{SQLStatement: q, Call: &livequery.Call{Lookup: chosen.lookup(), Bind: chosen.query}}
			return err
		})
	}
	// Each run checks the text, so only an error has to be as recent as r requires.
	if bind(false) == nil {
		return live, nil
	}
	err = s.confirmUnknown(ctx, c, r, func(isLatest bool) error {
		if err := s.n.Await(ctx, r); err != nil {
			return err
		}
		return bind(isLatest)
	})
	return live, err
}

// withLookUp calls use with lookups on whatever this node has applied. It does not wait for a turn among the reads.
func (s *SQL) withLookUp(ctx context.Context, use func(lookUpFunc) error) error {
	reader, offset, err := s.reader(ctx)
	if err != nil {
		return err
	}
	defer reader.Close()
	return use(func(c *SQLCall) (*record.SQLResult, error) {
		found, err := reader.Query(ctx, &sqlite.Query{SQLStatement: c.lookup()})
		if err != nil {
			return nil, s.fault(ctx, err).At(offset)
		}
		return &found, nil
	})
}

// appliedText returns the text of c in whatever this node has applied.
func (s *SQL) appliedText(ctx context.Context, c *SQLCall) (text string, err error) {
	err = s.withLookUp(ctx, func(lookUp lookUpFunc) (err error) {
		text, err = c.text(lookUp(c))
		return err
	})
	return text, err
}

// confirmUnknown calls read, which looks up the text of c as r requires. If that text is missing, this node may merely
// lag behind, so confirmUnknown calls read after the node has caught up with the leader. See resolve for isLatest.
func (s *SQL) confirmUnknown(ctx context.Context, c *SQLCall, r Read, read func(isLatest bool) error) error {
	if r.Linearizable {
		// Such a read catches up by itself, but may wait for longer than leaderWait.
		if _, err := s.appliedText(ctx, c); !fault.Is(err, fault.Forbidden) {
			return read(true)
		}
	} else if err := read(false); !fault.Is(err, fault.Forbidden) {
		return err
	}
	endScan(r.Meter)
	if err := s.awaitLatestTexts(ctx); err != nil {
		return err
	}
	return read(true)
}

// awaitLatestTexts waits until this node has applied all writes that were confirmed before the call.
func (s *SQL) awaitLatestTexts(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	return s.n.Await(ctx, Read{Linearizable: true})
}
