package bulk

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
)

// These constants limit the size of a batch. BatchRows is the most that a node accepts. BatchBytes is far
// below a node's request limit, and a batch exceeds it only if it consists of a single large row.
const (
	BatchRows  = 256
	BatchBytes = 1 << 20
)

// A Batch collects the writes for several rows, which are applied atomically. It holds either transaction
// operations or SQL statements.
type Batch struct {
	client.Tx
	Statements []client.Statement

	Keep         bool // whether existing items are kept rather than overwritten
	KeepOrphans  bool // whether SQL rows may violate foreign keys
	checksAtOnce bool // whether foreign keys are checked after each statement
	// alone, if not nil, writes a row in a separate request. A model sets it for a write that a transaction
	// cannot express.
	alone func(context.Context, *client.Client) error
	// Frame, if not nil, returns SQL statements to run before and after the rows' statements, in the same
	// transaction.
	Frame func(context.Context) (before, after []client.Statement, err error)

	Results []client.Result // the result of each statement, set by commit
}

// options appends IfAbsent to the options of a put if the batch must keep existing items.
func (b *Batch) options(options []client.PutOption) []client.PutOption {
	if b.Keep {
		return append(options, client.IfAbsent())
	}
	return options
}

// Commit applies the writes.
func (b *Batch) Commit(ctx context.Context, c *client.Client) (err error) {
	var before, after []client.Statement
	switch {
	case b.alone != nil:
		return b.alone(ctx, c)
	case b.Frame != nil:
		if before, after, err = b.Frame(ctx); err != nil || len(before)+len(b.Statements)+len(after) == 0 {
			return err
		}
	case b.Statements == nil:
		return c.Commit(ctx, &b.Tx)
	}
	// Defer foreign key checks, because a row may reference a later row in the same batch.
	pragma := DeferKeys
	if b.KeepOrphans {
		pragma = UncheckedKeys
	} else if b.checksAtOnce {
		pragma = NoOperation
	}
	before = slices.Insert(before, 0, client.Statement{SQL: pragma})
	all := slices.Concat(before, b.Statements, after)
	done, err := sqldb.WithMaxTimeout(c).ExecAll(ctx, all...)
	var refused *client.Error
	switch {
	case err == nil:
		b.Results = done[len(before):][:len(b.Statements)]
	case !errors.As(err, &refused) || refused.Operation < 0:
	case refused.Operation < len(before) || refused.Operation >= len(all)-len(after):
		// The failed statement is one of those that run before or after the rows' statements. The error is
		// not wrapped, so that the caller does not mistake it for the error of a row and reject that row.
		return fmt.Errorf("%s: %s", row.Clip(all[refused.Operation].SQL), refused.Message)
	default:
		refused.Operation -= len(before)
	}
	return err
}

// OnConflictKeep makes an INSERT skip a row that violates a primary key or a unique index. Unlike
// OR IGNORE, it reports other violations.
const OnConflictKeep = " ON CONFLICT DO NOTHING"
