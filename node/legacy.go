package node

import (
	"context"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// While a member does not understand record.Versioned, requests are applied by the legacy rules.
// Most have the same result by them. The others are refused until the update is complete.

// legacyCheck finds the requests that must be refused.
type legacyCheck struct {
	docs    *Docs
	vectors *Vectors
}

// differs reports whether rec would have a wrong result without record.Versioned.
func (l *legacyCheck) differs(ctx context.Context, rec []byte) (differs bool, err error) {
	operations := [][]byte{rec}
	if tx, err := record.DecodeTx(rec); err == nil {
		operations = tx.Operations
	}
	for i := 0; i < len(operations) && !differs && err == nil; i++ {
		switch op, earlier := operations[i], operations[:i]; record.KindOf(op) {
		case record.KindSQLExec:
			if slices.ContainsFunc(earlier, record.HasSQL) {
				var x record.SQLExec
				x, err = record.DecodeSQLExec(op)
				differs = slices.ContainsFunc(x.Statements, func(s record.SQLStatement) bool { return sqlite.ReadsCounters(string(s.SQL)) })
			}
		case record.KindDocDelete, record.KindVectorDeleteMatching:
			differs, err = l.deleteDiffers(ctx, op, earlier)
		}
	}
	return differs, err
}

// deleteDiffers reports whether a delete by $text would select other items than a find,
// among those that are stored and those that the earlier operations of its transaction write.
func (l *legacyCheck) deleteDiffers(ctx context.Context, rec []byte, earlier [][]byte) (bool, error) {
	d, err := record.DecodeDeleteByFilter(rec)
	if err != nil || !d.Text {
		return false, err
	}
	current, err := filter.Parse(d.Filter)
	if err != nil {
		return false, err
	}
	legacy, invalid := filter.ParseStored(d.Filter, true)
	differs := func(value string) bool { return current.Match("", value) != legacy.Match("", value) } // a record with $id is never legacy
	if invalid != nil || slices.ContainsFunc(earlier, func(op []byte) bool { return mayWrite(op, differs) }) {
		return true, nil //nolint:nilerr // a filter that apply cannot parse would stop all nodes
	}
	if record.KindOf(rec) == record.KindDocDelete {
		return l.anyDocument(ctx, string(d.Collection), differs)
	}
	return l.anyMeta(ctx, string(d.Collection), differs)
}

// mayWrite reports whether an operation may write a value that satisfies match.
func mayWrite(op []byte, match func(value string) bool) bool {
	if p, err := record.DecodeStatePut(op); err == nil {
		return match(string(p.Value))
	}
	if p, err := record.DecodeVectorPut(op); err == nil {
		return match(string(p.Meta))
	}
	return record.KindOf(op) == record.KindDocPatch // its result is only known in apply
}

func (l *legacyCheck) anyDocument(ctx context.Context, collection string, match func(value string) bool) (bool, error) {
	q := doc.Query{Limit: record.MaxDocDelete}
	for {
		page, err := l.docs.Find(ctx, collection, &q, false, Read{Linearizable: q.After == ""})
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
	reader, _, err := l.vectors.reader(ctx, collection, Read{Linearizable: true})
	if reader == nil {
		return false, err
	}
	for point := range reader.Points(nil) {
		if match(point.Meta) {
			return true, nil
		}
	}
	return false, nil
}
