package transfer

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
)

// A model converts between rows and one kind of data in the store: keys, documents, vectors or SQL.
type model interface {
	// prepare is called before each batch is written.
	prepare(ctx context.Context, c *client.Client, batch []row) error
	// write adds the operation that stores r to the batch b. If it returns an error, the row is rejected.
	write(b *batch, r row) error
}

// A lister is a model whose rows can be read from the cluster.
type lister interface {
	// read yields all rows. If rows have ids, the id is the first member of each row.
	read(ctx context.Context, c *client.Client) iter.Seq2[row, error]
}

// A rowChecker is a model that warns about rows once they are written.
type rowChecker interface{ checkWritten(r *row) }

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
		return 0, fmt.Errorf("expires_at_ms must be in milliseconds since 1970, not %s", clip(value))
	}
	return time.Until(time.UnixMilli(ms)), nil
}

func appendExpiry(members []member, name string, at time.Time) []member {
	if at.IsZero() {
		return members
	}
	return append(members, newMember(name, strconv.AppendInt(nil, at.UnixMilli(), 10)))
}

// errExpired marks a row that has expired and is skipped.
var errExpired = errors.New("expired")

// keys is the model of the key-value store.
type keys struct{}

// prepare implements Model.
func (keys) prepare(context.Context, *client.Client, []row) error { return nil }

// write implements Model.
func (keys) write(b *batch, r row) error {
	options, expired, err := expiry(r.take("expires_at_ms"))
	if err != nil {
		return err
	}
	// Discard the revision that saved API responses contain, because the store assigns its own.
	r.take("revision")
	i := r.find("value")
	switch {
	case i < 0:
		return errors.New("has no value")
	case len(r.members) > 1:
		return fmt.Errorf("has %s beside the value: import such data as documents", r.members[max(1-i, 0)].name)
	case expired:
		return errExpired
	}
	b.Put(r.id, r.members[i].value, b.options(options)...)
	return nil
}

// read implements Lister.
func (keys) read(ctx context.Context, c *client.Client) iter.Seq2[row, error] {
	return func(yield func(row, error) bool) {
		for item, err := range c.List(ctx, "") {
			if strings.HasPrefix(item.Key, indexPrefix) || access.IsBookkeeping(item.Key) {
				// The cluster maintains these keys itself. They hold only together with the rest of its data, so they are
				// not exported.
				continue
			}
			members := []member{newMember("key", quote(item.Key)), newMember("value", jsontext.Value(item.Value))}
			if !yield(row{members: appendExpiry(members, "expires_at_ms", item.Expires)}, err) {
				return
			}
		}
	}
}

// These prefixes begin the keys that hold the indexes of documents, and the documents.
const (
	indexPrefix    = "docidx:"
	documentPrefix = "doc:"
)

// documents implements the model interface for a document collection. Each row is one document.
type documents struct{ name string }

// prepare implements Model.
func (*documents) prepare(context.Context, *client.Client, []row) error { return nil }

// write implements Model.
func (d *documents) write(b *batch, r row) error {
	options, expired, err := expiry(r.take(expiryMember))
	if err != nil {
		return err
	}
	if expired {
		return errExpired
	}
	options = b.options(options)
	whole := r.find(wholeMember)
	switch {
	case whole < 0:
		b.PutDocument(d.name, r.id, jsontext.Value(appendObject(nil, r.members)), options...)
	case len(r.members) > 1:
		return fmt.Errorf("has other members beside %s, which is the whole document", wholeMember)
	default:
		b.PutDocument(d.name, r.id, r.members[whole].value, options...)
	}
	return nil
}

// read implements Lister.
func (d *documents) read(ctx context.Context, c *client.Client) iter.Seq2[row, error] {
	prefix := documentPrefix + d.name + ":"
	return func(yield func(row, error) bool) {
		for item, err := range c.List(ctx, prefix) {
			if err != nil {
				yield(row{}, err)
				return
			}
			members := []member{newMember(idMember, quote(strings.TrimPrefix(item.Key, prefix)))}
			members = appendExpiry(members, expiryMember, item.Expires)
			if !yield(row{members: append(members, documentMembers(item.Value)...)}, nil) {
				return
			}
		}
	}
}

// documentMembers returns the fields of doc for export. If they would not survive being imported again, it
// returns a single "_doc" member that wraps the whole document.
func documentMembers(doc []byte) []member {
	members, err := parseObject(doc)
	for _, m := range members {
		reserved := findColumn([]string{idMember, wholeMember, expiryMember}, m.name) >= 0
		if reserved || m.name != strings.TrimSpace(m.name) || m.name == "" {
			err = errors.New("the field name would not survive an import")
		}
	}
	if err != nil {
		return []member{newMember(wholeMember, doc)}
	}
	return members
}

// statements implements the model interface for the whole SQL database. Each "row" of this model is one
// statement of an SQL dump.
type statements struct{}

// prepare implements Model.
func (statements) prepare(context.Context, *client.Client, []row) error { return nil }

// write implements Model.
func (statements) write(b *batch, r row) error {
	b.statements = append(b.statements, r.stmt.statement())
	for _, sql := range r.stmt.then {
		b.statements = append(b.statements, client.Statement{SQL: sql})
	}
	return nil
}
