package node

import (
	"context"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// record.Versioned wraps a request to select the behavior of a newer record format. While any member is too old
// to understand that wrapper, requests are applied as old releases apply them, with the legacy semantics. Most
// requests have the same result either way. A request whose result would differ is refused until the upgrade is
// complete.

// legacyCheck detects requests that the legacy semantics would apply incorrectly.
type legacyCheck struct {
	docs    *Docs
	vectors *Vectors
}

// differs reports whether a request with these operations would have a wrong result under the semantics of old
// releases, which apply if the request is not wrapped in a record.Versioned.
func (l *legacyCheck) differs(ctx context.Context, operations []record.Record) (differs bool, err error) {
	afterSQL := false
	for i := 0; i < len(operations) && !differs && err == nil; i++ {
		switch op := operations[i].(type) {
		case *record.SQLExec:
			differs = afterSQL && op.Kind() == record.KindSQLExec && slices.ContainsFunc(op.Statements, readsCounters)
			afterSQL = true
		case *plan.Query:
			differs, err = l.deleteDiffers(ctx, op, operations[:i])
		}
	}
	return differs, err
}

func readsCounters(s record.SQLStatement) bool { return syntax.ReadsCounters(string(s.SQL)) }

// deleteDiffers reports whether a delete with a $text filter would, under the legacy semantics, select different
// items than a find request with the same filter. earlier holds the operations that precede q in its
// transaction. The items that they write are checked along with the stored items.
func (l *legacyCheck) deleteDiffers(ctx context.Context, q *plan.Query, earlier []record.Record) (bool, error) {
	if q.Update != nil || !q.Filter.HasText() {
		return false, nil
	}
	legacy, invalid := filter.ParseStored(q.Where, true)
	// The id can be empty here, because a filter that uses $id is never applied with the legacy semantics.
	differs := func(value string) bool { return q.Filter.Match("", value) != legacy.Match("", value) }
	if invalid != nil || slices.ContainsFunc(earlier, func(op record.Record) bool { return mayWrite(op, differs) }) {
		return true, nil //nolint:nilerr // a filter that apply cannot parse would stop all nodes
	}
	if q.Collection.Model == record.Vectors {
		return l.anyMeta(ctx, q.Collection.Collection, differs)
	}
	return l.anyDocument(ctx, q.Collection.Collection, differs)
}

// mayWrite reports whether an operation may write a value that satisfies match.
func mayWrite(op record.Record, match func(value string) bool) bool {
	switch op := op.(type) {
	case *record.StatePut:
		return match(string(op.Value))
	case *record.VectorPut:
		return match(string(op.Meta))
	case *record.DocPatch:
		// The patched value is not known until the record is applied.
		return true
	}
	return false
}

func (l *legacyCheck) anyDocument(ctx context.Context, collection string, match func(value string) bool) (bool, error) {
	q := doc.Query{Limit: record.MaxDocDelete}
	for {
		page, err := l.docs.Find(ctx, collection, &q, false, Read{Linearizable: q.After == "", Continues: q.After != ""})
		for _, item := range page.Items {
			if match(item.Value()) {
				return true, nil
			}
		}
		if !page.More {
			return false, err
		}
		q.After = q.Next(page.Items[len(page.Items)-1])
	}
}

func (l *legacyCheck) anyMeta(ctx context.Context, collection string, match func(meta string) bool) (bool, error) {
	found := false
	scan := func(_ context.Context, reader *vector.Reader) error {
		for point := range reader.Points(nil) {
			if found = match(point.Meta); found {
				break
			}
		}
		return nil
	}
	kind := readKind("legacy scan", collection)
	_, err := l.vectors.search(ctx, kind, collection, Read{Linearizable: true}, collectionNotFound, scan)
	if fault.Is(err, fault.NotFound) {
		return false, nil
	}
	return found, err
}
