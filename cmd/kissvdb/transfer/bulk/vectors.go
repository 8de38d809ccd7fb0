package bulk

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// Vectors is the model of a vector collection. A row has an id, a vector and metadata.
// Any other members are metadata too.
type Vectors struct {
	Name string
	// Metric is used if the collection has to be created. If it is empty, the metric recorded in the file
	// is used, or else cosine.
	Metric client.Metric
	// Dim is used if the collection has to be created. Zero means the dimension of the first valid vector.
	Dim int
	// Column is the dotted path of the field that holds the vector. If it is empty, row.VectorNames are tried.
	Column string
	Notes  io.Writer
	// examined is true once chooseColumn has found that the file keeps its vectors under one of row.VectorNames.
	// Later rows then need not be searched for the field that holds the vector.
	examined bool
	exists   bool
}

// metricMember records a metric other than cosine in the first exported row, so that an
// import creates the same kind of collection.
const metricMember = "_metric"

// Prepare implements Model.
func (v *Vectors) Prepare(ctx context.Context, c *client.Client, batch []row.Row) error {
	if err := v.chooseColumn(batch); err != nil {
		return err
	}
	if v.exists {
		return nil
	}
	_, err := c.Vectors(v.Name).Describe(ctx)
	if !errors.Is(err, client.ErrNotFound) {
		v.exists = err == nil
		return err
	}
	for _, r := range batch {
		if exported := r.Take(metricMember); v.Metric == "" && exported.Kind() == '"' {
			v.Metric = client.Metric(row.Unquote(exported)) // the node validates the metric
		}
	}
	if v.Metric == "" {
		v.Metric = client.Cosine
		fmt.Fprintf(v.Notes, "There is no collection %s yet: it is created for cosine similarity. "+
			"--metric chooses dot or euclidean instead.\n", v.Name)
	}
	for i := 0; v.Dim == 0 && i < len(batch); i++ {
		if point, err := v.point(batch[i]); err == nil && batch[i].Err == nil {
			v.Dim = len(point.Vector)
		}
	}
	if v.Dim == 0 {
		// No row has a valid vector, so all rows will be rejected and no collection is needed yet.
		return nil
	}
	err = c.Vectors(v.Name).Create(ctx, v.Dim, v.Metric)
	v.exists = err == nil
	return err
}

// chooseColumn detects which field holds the vectors in a file that uses none of row.VectorNames. It fails if
// several fields look like vectors.
func (v *Vectors) chooseColumn(batch []row.Row) error {
	for i := 0; i < len(batch) && v.Column == "" && !v.examined; i++ {
		r := &batch[i]
		if r.Vector != nil || r.Find(row.VectorNames...) >= 0 {
			v.examined = true
			break
		}
		var names []string
		for _, m := range r.Members {
			if row.LooksLikeVector(m.Value) {
				names = append(names, m.Name)
			}
		}
		switch {
		case len(names) == 1:
			v.Column = names[0]
			fmt.Fprintf(v.Notes, "The vectors are in the column %s.\n", v.Column)
		case len(names) > 1:
			return fmt.Errorf("line %d: the columns %s have vectors: --vector-column names the one to import",
				r.Line, strings.Join(names, ", "))
		}
	}
	return nil
}

// Write implements Model.
func (v *Vectors) Write(b *Batch, r row.Row) error {
	point, err := v.point(r)
	switch {
	case err != nil:
	// A transaction can only upsert vectors, so adding a vector without overwriting needs a separate
	// request.
	case b.Keep:
		b.alone = func(ctx context.Context, c *client.Client) error { return c.Vectors(v.Name).Add(ctx, point) }
	default:
		b.UpsertVector(v.Name, point)
	}
	return err
}

// point converts a row to a point.
func (v *Vectors) point(r row.Row) (point client.Point, err error) {
	r.Take(metricMember)
	point.ID = r.ID
	point.Vector = r.Vector
	if point.Vector == nil {
		if point.Vector, err = v.takeVector(&r); err != nil {
			return point, err
		}
	}
	if value := r.Take(row.ExpiryMember); value != nil {
		if point.TTL, err = timeLeft(value); err == nil && point.TTL <= 0 {
			err = ErrExpired
		}
		if err != nil {
			return point, err
		}
	}
	meta, err := joinMeta(r.Take(row.MetaNames...), r.Members)
	if meta != nil {
		point.Meta = meta
	}
	return point, err
}

// takeVector removes the vector from a row.
func (v *Vectors) takeVector(r *row.Row) ([]float32, error) {
	path := v.Column
	if i := r.Find(row.VectorNames...); path == "" && i >= 0 {
		path = r.Members[i].Name
	}
	value := r.TakePath(path)
	switch {
	case path == "", value == nil:
		return nil, errNoVector
	case value.Kind() == '{':
		return nil, errNamedVectors
	}
	return row.ParseVector(value)
}

// joinMeta returns a vector's metadata object with the given fields added to it. It returns nil if meta is
// nil and there are no fields to add.
func joinMeta(meta jsontext.Value, others []row.Member) (jsontext.Value, error) {
	if len(others) == 0 {
		return meta, nil
	}
	var members []row.Member
	if meta != nil {
		var err error
		if members, err = row.ParseObject(meta); err != nil {
			return nil, fmt.Errorf("has %s beside metadata that is not an object", others[0].Name)
		}
	}
	for _, other := range others {
		i := slices.IndexFunc(members, func(m row.Member) bool { return m.Name == other.Name })
		if i < 0 {
			members = append(members, other)
		} else if !bytes.Equal(members[i].Value, other.Value) {
			return nil, fmt.Errorf("has different values for %s in the metadata and beside it", other.Name)
		}
	}
	return row.AppendObject(nil, members), nil
}

var (
	errNoVector     = errors.New("has no vector: --vector-column names the column that has it")
	errNamedVectors = errors.New("has an object as its vector: --vector-column names a member of it, as in vector.text")
)

// Read implements Lister.
func (v *Vectors) Read(ctx context.Context, c *client.Client) iter.Seq2[row.Row, error] {
	return func(yield func(row.Row, error) bool) {
		collection, err := c.Vectors(v.Name).Describe(ctx)
		if err != nil {
			yield(row.Row{}, err)
			return
		}
		first := collection.Metric != client.Cosine
		for point, err := range c.Vectors(v.Name).List(ctx) {
			members := []row.Member{row.NewMember("id", row.Quote(point.ID))}
			r := row.Row{Members: appendExpiry(members, row.ExpiryMember, point.Expires), Vector: point.Vector}
			if first {
				r.Members = append(r.Members, row.NewMember(metricMember, row.Quote(string(collection.Metric))))
				first = false
			}
			if meta, ok := point.Meta.(json.RawMessage); ok && string(meta) != "null" {
				r.Members = append(r.Members, row.NewMember("meta", meta))
			}
			if !yield(r, err) {
				return
			}
		}
	}
}
