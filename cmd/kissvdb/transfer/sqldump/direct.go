package sqldump

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// A script that depends on the cluster's tables runs directly in the cluster. Foreign keys can be off only within one
// transaction, and half a rebuild of a table is worse than none. A script that deletes parents, or rows that it has
// copied, is therefore committed in parts only if no transaction can hold it, and only if it does not rely on foreign
// keys being off. Any other large script is committed in parts, because a transaction makes all other writes wait.

// Limits are the sizes, in bytes, that decide how a script is sent.
type Limits struct {
	Request     int64 // a smaller file is sent as one request
	Transaction int   // the most that is sent as one transaction; the nodes allow 64 MiB
	Step        int   // the size of a request within that transaction
}

func (l *Loader) effectiveLimits() Limits {
	return cmp.Or(l.Limits, Limits{Request: MaxScript, Transaction: 60 << 20, Step: bulk.BatchBytes})
}

func (l *Loader) isSmall() bool { return l.Input.Size < l.effectiveLimits().Request }

var errUnfinished = errors.New("the script has BEGIN without COMMIT: it is cut off, or the dump has failed")

// sendScript runs the script in the cluster.
func (l *Loader) sendScript(ctx context.Context) error {
	s, err := l.survey(ctx)
	if err != nil || s.statements == 0 {
		return err
	}
	unenforced := s.cascades.unenforced()
	fits := s.size <= l.effectiveLimits().Transaction && !l.Checkpoint.Resumed
	switch {
	case l.isSmall():
		return l.sendAtomically(ctx, s, l.sendRequest)
	case s.unfinished:
		return errUnfinished
	case fits && (s.deletesParents || s.deletesCopied || unenforced > 0):
		return l.sendAtomically(ctx, s, l.sendTransaction)
	case unenforced > 0:
		return fmt.Errorf("line %d: the script can delete rows while foreign keys are off, but must be committed in parts, "+
			"between which they are on: divide it into scripts of less than %d MiB, "+
			"or pass --keep-orphans and run PRAGMA foreign_key_check afterwards",
			unenforced, l.effectiveLimits().Transaction>>20)
	}
	l.ChecksAtOnce = s.onDelete && s.deletesParents && s.lastRefilled > 0
	return l.Copy(ctx, &scriptParts{session: s.open(l.Input), lastDeletion: s.lastDeletion})
}

// A sender runs a pragma, unless that is empty, and then a script, all or nothing. If the cluster refuses a statement,
// the Operation of the error is its index in the script.
type sender func(ctx context.Context, pragma string, script row.Reader) error

// sendAtomically runs the script. If that violates a foreign key, it tries again with a check at the end, because the
// sqlite3 shell accepts rows in any order.
func (l *Loader) sendAtomically(ctx context.Context, s *survey, send sender) error {
	err := send(ctx, "", s.open(l.Input))
	refused, ok := errors.AsType[*client.Error](err)
	if !ok || !sqltext.IsKeyError(err) {
		return err
	}
	pragma := bulk.DeferKeys
	if s.onDelete && max(refused.Operation, 0) < s.lastRefilled {
		// A deferred check would let a deletion cascade, and would be satisfied once the parents are back.
		pragma = bulk.CheckKeysLast
	}
	if again := send(ctx, pragma, s.open(l.Input)); !errors.Is(again, client.ErrSQLite) || sqldb.WasAborted(again) {
		return again
	}
	return err
}

// eachStatement calls do for the statements of a script, up to the first error.
func eachStatement(script row.Reader, do func(row.Row) error) error {
	for {
		r, err := script.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case r.Err != nil:
			return fmt.Errorf("line %d: %w", r.Line, r.Err)
		}
		if err := do(r); err != nil {
			return err
		}
	}
}

// sendRequest is the sender that uses one request.
func (l *Loader) sendRequest(ctx context.Context, pragma string, script row.Reader) error {
	var text strings.Builder
	if pragma != "" {
		text.WriteString(pragma + ";\n")
	}
	err := eachStatement(script, func(r row.Row) error {
		text.WriteString(r.Statement.SQL + ";\n")
		return nil
	})
	if err != nil {
		return err
	}
	if err := l.run(ctx, text.String()); err != nil {
		return err
	}
	if pragma != "" {
		l.Checkpoint.Written--
	}
	return nil
}

// sendTransaction is the sender that uses a transaction of several requests.
func (l *Loader) sendTransaction(ctx context.Context, pragma string, script row.Reader) error {
	if l.KeepOrphans {
		pragma = bulk.UncheckedKeys
	}
	steps := &scriptSteps{Loader: l}
	options := client.SQLTxOptions{KeepAlive: true, Timeout: 15 * time.Second}
	err := sqldb.WithMaxTimeout(l.Client).Transact(ctx, options, func(tx *client.SQLTx) error {
		steps.tx = tx
		if _, err := tx.Script(ctx, cmp.Or(pragma, bulk.NoOperation), nil); err != nil {
			return err
		}
		if err := eachStatement(script, func(r row.Row) error { return steps.add(ctx, r) }); err != nil {
			return err
		}
		return steps.send(ctx, steps.pending)
	})
	if err == nil {
		l.Checkpoint.Written = steps.sent
	}
	return err
}

// scriptSteps collects statements into the requests of a transaction.
type scriptSteps struct {
	*Loader
	tx      *client.SQLTx
	pending []row.Row
	bytes   int // the size of the pending statements
	sent    int // the number of statements that have run
}

func (s *scriptSteps) add(ctx context.Context, r row.Row) error {
	if s.bytes >= s.effectiveLimits().Step {
		if err := s.send(ctx, s.pending); err != nil {
			return err
		}
		s.pending, s.bytes = s.pending[:0], 0
	}
	if isDumpWrapper(r.Statement.SQL) && (s.KeepOrphans || verbOf(r.Statement.SQL) != syntax.VerbSetForeignKeys) {
		r.Statement.SQL = bulk.NoOperation
	}
	s.pending = append(s.pending, r)
	s.bytes += r.Size()
	return nil
}

// send runs statements in one request, or in several if the node finds that too large.
func (s *scriptSteps) send(ctx context.Context, rows []row.Row) error {
	var text strings.Builder
	for _, r := range rows {
		text.WriteString(r.Statement.SQL + ";\n")
	}
	_, err := s.tx.Script(ctx, text.String(), nil)
	var refused *client.Error
	switch {
	case err == nil:
		s.sent += len(rows)
		s.Bar.Show(s.Input.BytesRead, s.sent)
	case !errors.As(err, &refused):
	case refused.Code == client.ErrPayloadTooLarge && len(rows) > 1:
		if err := s.send(ctx, rows[:len(rows)/2]); err != nil {
			return err
		}
		return s.send(ctx, rows[len(rows)/2:])
	case len(rows) == 1 || refused.Operation >= 0 && refused.Operation < len(rows):
		i := min(max(refused.Operation, 0), len(rows)-1)
		reason := strings.TrimPrefix(refused.Message, fmt.Sprintf("statement %d, ", i+1))
		refused.Message = fmt.Sprintf("line %d, %s", rows[i].Line, reason)
		refused.Operation = s.sent + i
	}
	return err
}

// scriptParts is the row.Reader for a script that is committed in parts. It skips BEGIN, COMMIT, PRAGMA foreign_keys and
// the statements that change no data.
type scriptParts struct {
	session      *session
	position     int
	lastDeletion int // see survey
}

func (p *scriptParts) Next() (row.Row, error) {
	for {
		r, err := p.session.script.Next()
		if err != nil {
			return r, err
		}
		p.position++
		if !p.session.follow(r.Statement.SQL) || isDumpWrapper(r.Statement.SQL) || hasNoEffect(r.Statement.SQL) {
			continue
		}
		if !utf8.ValidString(r.Statement.SQL) {
			r.Err = formats.ErrNotUTF8
		}
		r.Statement.BeforeDeletion = p.position < p.lastDeletion
		if r.Err != nil && r.Required() {
			return r, fmt.Errorf("line %d: %w", r.Line, r.Err)
		}
		return r, nil
	}
}
