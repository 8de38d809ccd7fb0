package bulk

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// A Model converts between rows and one kind of data in the store: keys, documents, vectors or SQL.
type Model interface {
	// Prepare is called before each batch is written.
	Prepare(ctx context.Context, c *client.Client, batch []row.Row) error
	// Write adds the operation that stores r to the batch b. If it returns an error, the row is rejected.
	Write(b *Batch, r row.Row) error
}

// A Lister is a model whose rows can be read from the cluster.
type Lister interface {
	// Read yields all rows. If rows have ids, the id is the first member of each row.
	Read(ctx context.Context, c *client.Client) iter.Seq2[row.Row, error]
}

// A RowChecker is a model that warns about rows once they are written.
type RowChecker interface{ CheckWritten(r *row.Row) }

// expiry converts the value of an expires_at_ms field to a TTL option. expired reports whether that time
// has already passed.
func expiry(value jsontext.Value) (options []client.PutOption, expired bool, err error) {
	if value == nil {
		return nil, false, nil
	}
	left, err := timeLeft(value)
	return []client.PutOption{client.TTL(left)}, left <= 0, err
}

// timeLeft returns the duration from now until value, a time in Unix milliseconds.
func timeLeft(value jsontext.Value) (time.Duration, error) {
	ms, err := strconv.ParseInt(string(value), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("expires_at_ms must be in milliseconds since 1970, not %s", row.Clip(value))
	}
	return time.Until(time.UnixMilli(ms)), nil
}

func appendExpiry(members []row.Member, name string, at time.Time) []row.Member {
	if at.IsZero() {
		return members
	}
	return append(members, row.NewMember(name, strconv.AppendInt(nil, at.UnixMilli(), 10)))
}

// ErrExpired marks a row that has expired and is skipped.
var ErrExpired = errors.New("expired")

// Keys is the model of the key-value store.
type Keys struct{}

// Prepare implements Model.
func (Keys) Prepare(context.Context, *client.Client, []row.Row) error { return nil }

// Write implements Model.
func (Keys) Write(b *Batch, r row.Row) error {
	options, expired, err := expiry(r.Take("expires_at_ms"))
	if err != nil {
		return err
	}
	// Discard the revision that saved API responses contain, because the store assigns its own.
	r.Take("revision")
	i := r.Find("value")
	switch {
	case i < 0:
		return errors.New("has no value")
	case len(r.Members) > 1:
		return fmt.Errorf("has %s beside the value: import such data as documents", r.Members[max(1-i, 0)].Name)
	case expired:
		return ErrExpired
	}
	b.Put(r.ID, r.Members[i].Value, b.options(options)...)
	return nil
}

// Read implements Lister.
func (Keys) Read(ctx context.Context, c *client.Client) iter.Seq2[row.Row, error] {
	return func(yield func(row.Row, error) bool) {
		for item, err := range c.List(ctx, "") {
			if strings.HasPrefix(item.Key, indexPrefix) || access.IsBookkeeping(item.Key) {
				// The cluster maintains these keys itself. They hold only together with the rest of its data, so they are
				// not exported.
				continue
			}
			members := []row.Member{row.NewMember("key", row.Quote(item.Key)), row.NewMember("value", item.Value)}
			if !yield(row.Row{Members: appendExpiry(members, "expires_at_ms", item.Expires)}, err) {
				return
			}
		}
	}
}

// These prefixes begin the keys that hold the indexes of documents, and the documents.
const (
	indexPrefix    = "docidx:"
	DocumentPrefix = "doc:"
)

// Documents implements Model for a document collection. Each row is one document.
type Documents struct{ Name string }

// Prepare implements Model.
func (*Documents) Prepare(context.Context, *client.Client, []row.Row) error { return nil }

// Write implements Model.
func (d *Documents) Write(b *Batch, r row.Row) error {
	options, expired, err := expiry(r.Take(row.ExpiryMember))
	if err != nil {
		return err
	}
	if expired {
		return ErrExpired
	}
	options = b.options(options)
	whole := r.Find(row.WholeMember)
	switch {
	case whole < 0:
		b.PutDocument(d.Name, r.ID, jsontext.Value(row.AppendObject(nil, r.Members)), options...)
	case len(r.Members) > 1:
		return fmt.Errorf("has other members beside %s, which is the whole document", row.WholeMember)
	default:
		b.PutDocument(d.Name, r.ID, r.Members[whole].Value, options...)
	}
	return nil
}

// Read implements Lister.
func (d *Documents) Read(ctx context.Context, c *client.Client) iter.Seq2[row.Row, error] {
	prefix := DocumentPrefix + d.Name + ":"
	return func(yield func(row.Row, error) bool) {
		for item, err := range c.List(ctx, prefix) {
			if err != nil {
				yield(row.Row{}, err)
				return
			}
			members := []row.Member{row.NewMember(row.IDMember, row.Quote(strings.TrimPrefix(item.Key, prefix)))}
			members = appendExpiry(members, row.ExpiryMember, item.Expires)
			if !yield(row.Row{Members: append(members, documentMembers(item.Value)...)}, nil) {
				return
			}
		}
	}
}

// documentMembers returns the fields of doc for export. If they would not survive being imported again, it
// returns a single "_doc" member that wraps the whole document.
func documentMembers(doc []byte) []row.Member {
	members, err := row.ParseObject(doc)
	for _, m := range members {
		reserved := row.FindColumn([]string{row.IDMember, row.WholeMember, row.ExpiryMember}, m.Name) >= 0
		if reserved || m.Name != strings.TrimSpace(m.Name) || m.Name == "" {
			err = errors.New("the field name would not survive an import")
		}
	}
	if err != nil {
		return []row.Member{row.NewMember(row.WholeMember, doc)}
	}
	return members
}

// Statements implements Model for the whole SQL database. Each "row" of this model is one
// statement of an SQL dump.
type Statements struct{}

// Prepare implements Model.
func (Statements) Prepare(context.Context, *client.Client, []row.Row) error { return nil }

// Write implements Model.
func (Statements) Write(b *Batch, r row.Row) error {
	b.Statements = append(b.Statements, r.Statement.Bound())
	for _, sql := range r.Statement.Then {
		b.Statements = append(b.Statements, client.Statement{SQL: sql})
	}
	return nil
}
