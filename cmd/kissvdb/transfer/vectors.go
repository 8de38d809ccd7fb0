package transfer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/client"
)

// vectors is the model of a vector collection. A row has an id, a vector and metadata.
// Any other members are metadata too.
type vectors struct {
	name string
	// metric is used if the collection has to be created. If it is empty, the metric recorded in the file
	// is used, or else cosine.
	metric client.Metric
	// dim is used if the collection has to be created. Zero means the dimension of the first valid vector.
	dim int
	// column is the dotted path of the field that holds the vector. If it is empty, vectorNames are tried.
	column string
	notes  io.Writer
	// examined is true once chooseColumn has found that the file keeps its vectors under one of vectorNames.
	// Later rows then need not be searched for the field that holds the vector.
	examined bool
	exists   bool
}

// metricMember records a metric other than cosine in the first exported row, so that an
// import creates the same kind of collection.
const metricMember = "_metric"

// prepare implements Model.
func (v *vectors) prepare(ctx context.Context, c *client.Client, batch []row) error {
	if err := v.chooseColumn(batch); err != nil {
		return err
	}
	if v.exists {
		return nil
	}
	_, err := c.Vectors(v.name).Describe(ctx)
	if !errors.Is(err, client.ErrNotFound) {
		v.exists = err == nil
		return err
	}
	for _, r := range batch {
		if exported := r.take(metricMember); v.metric == "" && exported.Kind() == '"' {
			v.metric = client.Metric(unquote(exported)) // the node validates the metric
		}
	}
	if v.metric == "" {
		v.metric = client.Cosine
		fmt.Fprintf(v.notes, "There is no collection %s yet: it is created for cosine similarity. "+
			"--metric chooses dot or euclidean instead.\n", v.name)
	}
	for i := 0; v.dim == 0 && i < len(batch); i++ {
		if point, err := v.point(batch[i]); err == nil && batch[i].err == nil {
			v.dim = len(point.Vector)
		}
	}
	if v.dim == 0 {
		// No row has a valid vector, so all rows will be rejected and no collection is needed yet.
		return nil
	}
	err = c.Vectors(v.name).Create(ctx, v.dim, v.metric)
	v.exists = err == nil
	return err
}

// chooseColumn detects which field holds the vectors in a file that uses none of vectorNames. It fails if
// several fields look like vectors.
func (v *vectors) chooseColumn(batch []row) error {
	for i := 0; i < len(batch) && v.column == "" && !v.examined; i++ {
		r := &batch[i]
		if r.vector != nil || r.find(vectorNames...) >= 0 {
			v.examined = true
			break
		}
		var names []string
		for _, m := range r.members {
			if looksLikeVector(m.value) {
				names = append(names, m.name)
			}
		}
		switch {
		case len(names) == 1:
			v.column = names[0]
			fmt.Fprintf(v.notes, "The vectors are in the column %s.\n", v.column)
		case len(names) > 1:
			return fmt.Errorf("line %d: the columns %s have vectors: --vector-column names the one to import",
				r.line, strings.Join(names, ", "))
		}
	}
	return nil
}

// write implements Model.
func (v *vectors) write(b *batch, r row) error {
	point, err := v.point(r)
	switch {
	case err != nil:
	// A transaction can only upsert vectors, so adding a vector without overwriting needs a separate
	// request.
	case b.keep:
		b.alone = func(ctx context.Context, c *client.Client) error { return c.Vectors(v.name).Add(ctx, point) }
	default:
		b.UpsertVector(v.name, point)
	}
	return err
}

// point converts a row to a point.
func (v *vectors) point(r row) (point client.Point, err error) {
	r.take(metricMember)
	point.ID = r.id
	point.Vector = r.vector
	if point.Vector == nil {
		if point.Vector, err = v.takeVector(&r); err != nil {
			return point, err
		}
	}
	if value := r.take(expiryMember); value != nil {
		if point.TTL, err = timeLeft(value); err == nil && point.TTL <= 0 {
			err = errExpired
		}
		if err != nil {
			return point, err
		}
	}
	meta, err := joinMeta(r.take(metaNames...), r.members)
	if meta != nil {
		point.Meta = meta
	}
	return point, err
}

// takeVector removes the vector from a row.
func (v *vectors) takeVector(r *row) ([]float32, error) {
	path := v.column
	if i := r.find(vectorNames...); path == "" && i >= 0 {
		path = r.members[i].name
	}
	value := r.takePath(path)
	switch {
	case path == "", value == nil:
		return nil, errNoVector
	case value.Kind() == '{':
		return nil, errNamedVectors
	}
	return parseVector(value)
}

// joinMeta returns a vector's metadata object with the given fields added to it. It returns nil if meta is
// nil and there are no fields to add.
func joinMeta(meta jsontext.Value, others []member) (jsontext.Value, error) {
	if len(others) == 0 {
		return meta, nil
	}
	var members []member
	if meta != nil {
		var err error
		if members, err = parseObject(meta); err != nil {
			return nil, fmt.Errorf("has %s beside metadata that is not an object", others[0].name)
		}
	}
	for _, other := range others {
		i := slices.IndexFunc(members, func(m member) bool { return m.name == other.name })
		if i < 0 {
			members = append(members, other)
		} else if !bytes.Equal(members[i].value, other.value) {
			return nil, fmt.Errorf("has different values for %s in the metadata and beside it", other.name)
		}
	}
	return appendObject(nil, members), nil
}

var (
	errNoVector     = errors.New("has no vector: --vector-column names the column that has it")
	errNamedVectors = errors.New("has an object as its vector: --vector-column names a member of it, as in vector.text")
)

// read implements Lister.
func (v *vectors) read(ctx context.Context, c *client.Client) iter.Seq2[row, error] {
	return func(yield func(row, error) bool) {
		collection, err := c.Vectors(v.name).Describe(ctx)
		if err != nil {
			yield(row{}, err)
			return
		}
		first := collection.Metric != client.Cosine
		for point, err := range c.Vectors(v.name).List(ctx) {
			members := []member{newMember("id", quote(point.ID))}
			r := row{members: appendExpiry(members, expiryMember, point.Expires), vector: point.Vector}
			if first {
				r.members = append(r.members, newMember(metricMember, quote(string(collection.Metric))))
				first = false
			}
			if meta, ok := point.Meta.(json.RawMessage); ok && string(meta) != "null" {
				r.members = append(r.members, newMember("meta", jsontext.Value(meta)))
			}
			if !yield(r, err) {
				return
			}
		}
	}
}
