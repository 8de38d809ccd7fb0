package deploy

import (
	"context"
	"errors"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// compile returns an error unless SQLite can compile all texts, including the views and triggers that they use. It
// runs none of them.
//
// Many texts share one script, so that a distant client does not hold the write lock for a round trip per text. If
// the script is refused, its texts are compiled one by one, because a query may read some things that a script may not.
func compile(ctx context.Context, tx *client.SQLTx, texts []*text) error {
	for batch := range batches(texts, func(t *text) int { return len(t.sql) }) {
		statements, params := explained(batch...)
		_, err := runScript(ctx, tx, statements, params)
		if isRefusal(err) {
			err = compileEach(ctx, tx, batch)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func compileEach(ctx context.Context, tx *client.SQLTx, texts []*text) error {
	for _, t := range texts {
		var err error
		statements, params := explained(t)
		if t.writes {
			_, err = runScript(ctx, tx, statements, params)
		} else if _, err = tx.Query(ctx, statements[0].sql, params); err != nil {
			err = locate(err, statements)
		}
		if failed, ok := errors.AsType[*positionError](err); ok {
			return failed.at.errorf("set %s, statement %s: %w", t.set, t.name, failed.cause)
		}
	}
	return nil
}

// explained returns statements that compile the texts, and a NULL for each of their parameters.
func explained(texts ...*text) (statements []statement, params client.Named) {
	params = client.Named{}
	for _, t := range texts {
		for _, s := range t.statements {
			statements = append(statements, statement{"EXPLAIN QUERY PLAN " + s.sql, s.at})
			for _, name := range syntax.ParamNames(s.sql) {
				params[name[1:]] = nil
			}
		}
	}
	return statements, params
}
