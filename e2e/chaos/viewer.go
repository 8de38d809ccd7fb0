package main

import (
	"context"
	"fmt"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/check"
)

// viewChanges is the number of changes after which a live view is reopened.
const viewChanges = 1000

// view maintains a live view of one group of documents until ctx is done. It records each state of the view
// as a read at the view's offset, so that the checkers detect wrong contents and partial transactions. If
// the argument first is not 0, the view is sorted by value and limited to that many documents.
func (r *run) view(ctx context.Context, id, group, first int) error {
	want := client.Events{Collection: people, Filter: client.Filter{"g": group}}
	if first > 0 {
		want.Sort, want.Limit = []string{"v"}, first
	}
	c, err := r.client(apiKey)
	if err != nil {
		return err
	}
	defer c.Close()
	for ctx.Err() == nil {
		changes := 0
		called := r.history.Now()
		for v, err := range c.View(ctx, want) {
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return fmt.Errorf("view of group %d: %w", group, err)
			}
			read := &check.Read{
				Prefix: docName, Contains: fmt.Sprintf(`"g":%d}`, group),
				Saw: check.Store{}, First: first,
			}
			for _, e := range v.Documents {
				read.Order = append(read.Order, e.Key)
			}
			for key, e := range v.Keys {
				read.Saw[key] = check.Item{Value: string(e.Value), Revision: e.Revision}
			}
			r.history.Add(check.Op{Client: id, Call: called, Outcome: check.Done, Offset: v.Offset, Read: read})
			called = r.history.Now()
			if changes++; changes == viewChanges {
				break
			}
		}
	}
	return nil
}
