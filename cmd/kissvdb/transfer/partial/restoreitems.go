package partial

import (
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/node/offline"
)

// items is a sequence of keys, documents or vectors, in the byte order of their ids.
type items = iter.Seq2[offline.Item, error]

// An itemSet is a rowSet of keys, documents or vectors.
type itemSet struct {
	rowSet
	backup items
	live   items // the cluster's items, or nil if the collection does not exist there
	rowOf  func(offline.Item) row.Row
}

// newItemSet returns an itemSet for the given items of a backup. Each item becomes a row. The last two
// arguments are the names of the row's fields for the item's JSON value and for its expiration time.
func newItemSet(name string, m bulk.Model, size int, backup items, jsonMember, expiry string) *itemSet {
	set := &itemSet{rowSet: rowSet{name: name, model: m, size: size}, backup: backup}
	set.rowOf = func(item offline.Item) row.Row {
		r := row.Row{ID: item.ID, Vector: item.Vector}
		if item.JSON != "" {
			r.Members = append(r.Members, row.NewMember(jsonMember, jsontext.Value(item.JSON)))
		}
		if item.ExpiresAt != 0 {
			r.Members = append(r.Members, row.NewMember(expiry, strconv.AppendUint(nil, item.ExpiresAt, 10)))
		}
		return r
	}
	set.rows = func(yield func(row.Row, error) bool) {
		for item, err := range backup {
			if !yield(set.rowOf(item), err) {
				return
			}
		}
	}
	return set
}

// matches yields each item of the backup, together with how it compares with the cluster's item of the same
// id. Expiration times are not compared.
func (s *itemSet) matches(yield func(matchedRow, error) bool) {
	next, stop := iter.Pull2(func(yield func(offline.Item, error) bool) {
		if s.live != nil {
			s.live(yield)
		}
	})
	defer stop()
	live, err, more := next()
	for item, readErr := range s.backup {
		for more && err == nil && live.ID < item.ID {
			live, err, more = next()
		}
		r := matchedRow{Row: s.rowOf(item)}
		switch {
		case !more || live.ID != item.ID:
		case live.JSON == item.JSON && slices.Equal(live.Vector, item.Vector):
			r.match = equal
		default:
			r.match = different
		}
		if !yield(r, errors.Join(readErr, err)) {
			return
		}
	}
}

// keySet returns the keys that a pattern selects.
func keySet(ctx context.Context, c *copier, from *offline.Data, p Pattern) (*itemSet, error) {
	size, err := countKeys(from, p)
	set := newItemSet(p.String(), bulk.Keys{}, size, selectKeys(from, p), "value", "expires_at_ms")
	set.live = listKeys(ctx, c.Client, p.name)
	return set, err
}

func selectKeys(from *offline.Data, p Pattern) items {
	return func(yield func(offline.Item, error) bool) {
		for item, err := range from.Items(p.name) {
			if p.prefix && access.IsBookkeeping(item.ID) {
				continue
			}
			if err == nil && !p.matches(item.ID) || !yield(item, err) {
				return
			}
		}
	}
}

func countKeys(from *offline.Data, p Pattern) (n int, err error) {
	for _, err := range selectKeys(from, p) {
		if err != nil {
			return 0, err
		}
		n++
	}
	return n, nil
}

// listKeys lists the cluster's keys with the given prefix, like Client.List, but sizes its pages to hold
// about bulk.BatchBytes at most.
func listKeys(ctx context.Context, c *client.Client, prefix string) items {
	return func(yield func(offline.Item, error) bool) {
		query := url.Values{"prefix": {prefix}}
		for limit := 1; ; {
			query.Set("limit", strconv.Itoa(limit))
			var page []client.Item
			if err := c.Call(ctx, http.MethodGet, "/v1/state?"+query.Encode(), nil, &page); err != nil {
				yield(offline.Item{}, err)
				return
			}
			largest := 1
			for _, item := range page {
				if !yield(offline.Item{ID: item.Key, JSON: string(item.Value)}, nil) {
					return
				}
				largest = max(largest, len(item.Value))
			}
			if len(page) < limit {
				return
			}
			query.Set("after", page[len(page)-1].Key)
			limit = min(2*limit, bulk.BatchRows, 1+bulk.BatchBytes/largest)
		}
	}
}

// documentSet returns the documents of one collection in the backup. The argument name is the collection's
// name in the backup, and target is the name under which it is restored.
func documentSet(ctx context.Context, c *copier, from *offline.Data, name, target string) *itemSet {
	prefix, targetPrefix := bulk.DocumentPrefix+name+":", bulk.DocumentPrefix+target+":"
	backup := trimIDs(from.Items(prefix), prefix)
	set := newItemSet("doc/"+target, &bulk.Documents{Name: target}, from.Documents[name], backup, row.WholeMember, row.ExpiryMember)
	set.live = trimIDs(listKeys(ctx, c.Client, targetPrefix), targetPrefix)
	return set
}

// trimIDs strips prefix from the id of every item, and drops an item whose id becomes empty. All ids must
// begin with prefix.
func trimIDs(all items, prefix string) items {
	return func(yield func(offline.Item, error) bool) {
		for item, err := range all {
			if err == nil {
				item.ID = item.ID[len(prefix):]
			}
			if (err != nil || item.ID != "") && !yield(item, err) {
				return
			}
		}
	}
}

// vectorSet returns the vectors of the collection v in the backup. The argument target is the name under
// which the collection is restored.
func vectorSet(ctx context.Context, c *copier, from *offline.Data, v offline.VectorCount,
	target string,
) (*itemSet, error) {
	m := &bulk.Vectors{Name: target, Dim: v.Dim, Metric: client.Metric(v.Metric)}
	set := newItemSet("vector/"+target, m, int(v.Count), from.Points(v.Collection), "meta", row.ExpiryMember)
	switch has, err := c.Vectors(target).Describe(ctx); {
	case errors.Is(err, client.ErrNotFound):
		return set, nil
	case err != nil:
		return nil, err
	case has.Dim != v.Dim:
		return nil, conflict("%s has %d dimensions in the cluster, but %d in the backup: %s",
			set.name, has.Dim, v.Dim, renameHint)
	case string(has.Metric) != v.Metric:
		fmt.Fprintf(c.notes, "warning: %s keeps its metric %s; the backup uses %s\n",
			set.name, has.Metric, v.Metric)
	}
	set.live = listPoints(ctx, c.Vectors(target))
	return set, nil
}

func listPoints(ctx context.Context, collection client.Vectors) items {
	return func(yield func(offline.Item, error) bool) {
		for point, err := range collection.List(ctx) {
			item := offline.Item{ID: point.ID, Vector: point.Vector}
			if meta, ok := point.Meta.(json.RawMessage); ok && string(meta) != "null" {
				item.JSON = string(meta)
			}
			if !yield(item, err) {
				return
			}
		}
	}
}
