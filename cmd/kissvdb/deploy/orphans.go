package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// violatesKey reports whether SQLite has refused a statement because of a foreign key. Its message names neither the
// tables nor the key.
func violatesKey(err error) bool {
	return isRefusal(err) && sqltext.IsKeyViolation(err)
}

// A keyError is the error of a script for which violatesKey is true. The node has rolled the whole script back.
type keyError struct {
	error
	earlier []statement // the statements of the script before the refused statement
	refused statement
}

// Unwrap returns the refusal.
func (e *keyError) Unwrap() error { return e.error }

// explainOrphans adds the violation to a keyError, and returns other errors unchanged. The caller must roll tx back.
func explainOrphans(ctx context.Context, tx *client.SQLTx, cause error) error {
	failed, ok := errors.AsType[*keyError](cause)
	if !ok {
		return cause
	}
	v, err := failed.findViolation(ctx, tx)
	if v == nil || err != nil {
		return cause
	}
	return fmt.Errorf("%w: %s: delete or correct the referring rows first", cause, v.describe())
}

// findViolation runs the refused statement with deferred foreign keys, and returns a violation that it has caused.
func (e *keyError) findViolation(ctx context.Context, tx *client.SQLTx) (*violation, error) {
	if len(e.earlier) > 0 {
		if _, err := runScript(ctx, tx, e.earlier, nil); err != nil {
			return nil, err
		}
	}
	before, err := takeSurvey(ctx, tx)
	if err != nil {
		return nil, err
	}
	if _, err := runScript(ctx, tx, []statement{{"PRAGMA defer_foreign_keys=ON", e.refused.at}, e.refused}, nil); err != nil {
		return nil, err
	}
	after, err := takeSurvey(ctx, tx)
	if err != nil {
		return nil, err
	}
	if added := before.findAdded(after); added != nil {
		return added, nil
	}
	// SQLite also refuses to write the key of an existing orphan again.
	target := sqlchange.Parse(e.refused.sql).Target.Object
	if i := slices.IndexFunc(after.violations, func(v violation) bool { return syntax.FoldName(v.Table) == target }); i >= 0 {
		return &after.violations[i], nil
	}
	return nil, nil
}
