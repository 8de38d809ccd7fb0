package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// CreateVectors creates a collection of vectors.
type CreateVectors struct {
	Collection string `arg:"" help:"Name of the collection."`
	Dim        int64  `required:"" min:"1" max:"65536" placeholder:"N" help:"How many numbers each vector has."`
	Metric     string `enum:"cosine,dot,euclidean" default:"cosine" help:"How vectors are compared: cosine, dot or euclidean."`
	ExistOK    bool   `name:"exist-ok" help:"Succeed if the collection exists with the same dimension and metric."`
}

// Help returns the long text of --help.
func (*CreateVectors) Help() string { return "Example:\n\n  kissvdb vector create books --dim 384" }

// Run creates the collection.
func (c *CreateVectors) Run(ctx context.Context, s *Session) error {
	vectors := s.Vectors(c.Collection)
	create, state := vectors.Create, "created"
	if c.ExistOK {
		create, state = vectors.Ensure, "ready"
	}
	if err := create(ctx, int(c.Dim), client.Metric(c.Metric)); err != nil {
		return err
	}
	created := map[string]any{"collection": c.Collection, "dim": c.Dim, "metric": c.Metric}
	return s.Out.Note(created, "%s: %s", c.Collection, state)
}

// ListVectors prints the collections of vectors.
type ListVectors struct{ Reading }

// Help returns the long text of --help.
func (*ListVectors) Help() string { return "Example:\n\n  kissvdb vector list" }

// collection is the JSON output for a collection, in the same shape as the HTTP API uses.
type collection struct {
	Name      string        `json:"collection"`
	Dim       int           `json:"dim"`
	Metric    client.Metric `json:"metric"`
	Count     uint64        `json:"count"`
	Deleted   uint64        `json:"deleted"`
	Unindexed uint64        `json:"unindexed"`
	Memory    uint64        `json:"memory"`
	Created   *int64        `json:"created_at_ms"`
	Updated   *int64        `json:"updated_at_ms"`
}

// Run lists the collections.
func (*ListVectors) Run(ctx context.Context, s *Session) error {
	all, err := s.Collections(ctx)
	if err != nil {
		return err
	}
	rows := s.Out.Rows("COLLECTION", "VECTORS", "DIM", "METRIC", "UNINDEXED", "MEMORY", "UPDATED")
	for _, c := range all {
		object := collection{
			c.Name, c.Dim, c.Metric, c.Count, c.Deleted, c.Unindexed, c.Memory,
			millis(c.Created), millis(c.Updated),
		}
		err := rows.Add(object, c.Name, strconv.FormatUint(c.Count, 10), strconv.Itoa(c.Dim), string(c.Metric),
			strconv.FormatUint(c.Unindexed, 10), fmt.Sprintf("%d MiB", c.Memory>>20), s.formatTime(c.Updated))
		if err != nil {
			return err
		}
	}
	return rows.Close()
}

// Vector holds the arguments that identify a vector.
type Vector struct {
	Collection string `arg:"" help:"Name of the collection."`
	ID         string `arg:"" name:"id" help:"Id of the vector."`
}

// PutVector writes a vector.
type PutVector struct {
	Vector
	Numbers string `arg:"" name:"vector" help:"The numbers, as a JSON array. With -, the standard input."`
	Meta    string `placeholder:"JSON" help:"Metadata, by which searches can filter."`
	Expiry
}

// Help returns the long text of --help.
func (*PutVector) Help() string {
	return "An existing vector is replaced. For many vectors, kissvdb import is faster. Example:\n\n" +
		"  kissvdb vector put books 17 '[0.12,0.5,-0.3]' --meta '{\"title\":\"Rayuela\"}'"
}

// Run puts the vector.
func (c *PutVector) Run(ctx context.Context, s *Session) error {
	point := client.Point{ID: c.ID}
	if err := s.vector("<vector>", c.Numbers, &point.Vector); err != nil {
		return err
	}
	if c.Meta != "" {
		meta, err := s.json("--meta", c.Meta)
		if err != nil {
			return err
		}
		point.Meta = meta
	}
	if c.TTL != nil {
		point.TTL = *c.TTL
		if point.TTL <= 0 {
			return usage.Invalid("--ttl", "must be above zero")
		}
	}
	if err := s.Vectors(c.Collection).Upsert(ctx, point); err != nil {
		return err
	}
	return s.Out.Note(map[string]bool{"ok": true}, "%s/%s: written", c.Collection, c.ID)
}

// PatchVector changes some fields of the metadata of a vector.
type PatchVector struct {
	Vector
	Patch string `arg:"" help:"The fields to change, in JSON; null removes a field. With -, the standard input."`
}

// Help returns the long text of --help.
func (*PatchVector) Help() string {
	return "Example:\n\n  kissvdb vector patch books 17 '{\"year\":1963,\"draft\":null}'"
}

// Run patches the metadata.
func (c *PatchVector) Run(ctx context.Context, s *Session) error {
	patch, err := s.json("<patch>", c.Patch)
	if err != nil {
		return err
	}
	// Check this here, because the node would silently ignore a patch of null.
	if !bytes.HasPrefix(bytes.TrimSpace(patch), []byte("{")) {
		return usage.Invalid("<patch>", "is not a JSON object")
	}
	if err := s.Vectors(c.Collection).PatchMeta(ctx, c.ID, patch); err != nil {
		return err
	}
	return s.Out.Note(map[string]bool{"ok": true}, "%s/%s: written", c.Collection, c.ID)
}

func (s *Session) vector(name, argument string, into *[]float32) error {
	return s.decode(name, argument, "an array of numbers such as [0.5,1]", into)
}

// GetVector prints a vector.
type GetVector struct {
	Vector
	Reading
}

// Help returns the long text of --help.
func (*GetVector) Help() string { return "Example:\n\n  kissvdb vector get books 17" }

// Run gets the vector.
func (c *GetVector) Run(ctx context.Context, s *Session) error {
	point, err := s.Vectors(c.Collection).Get(ctx, c.ID)
	if err != nil {
		return err
	}
	object, err := json.Marshal(pointJSON(point))
	if err != nil {
		return err
	}
	return s.Out.Value(json.RawMessage(object), object)
}

// pointJSON returns the JSON output for a point, in the same shape as the HTTP API uses.
func pointJSON(point client.Point) any {
	return struct {
		ID      string    `json:"id"`
		Vector  []float32 `json:"vector,omitzero"`
		Meta    any       `json:"meta"`
		Expires *int64    `json:"expires_at_ms,omitempty"`
	}{point.ID, point.Vector, point.Meta, millis(point.Expires)}
}

// FindVectors prints the vectors whose metadata matches a filter.
type FindVectors struct {
	Collection    string `arg:"" help:"Name of the collection."`
	Filter        string `arg:"" optional:"" help:"What the metadata must be, in JSON. Without it, all vectors match."`
	Limit         int64  `min:"0" max:"1000000000" default:"0" help:"How many vectors to print; 0 = all."`
	Count         bool   `help:"Only print how many match."`
	IncludeVector bool   `help:"Also print the numbers of each vector."`
	Reading
}

// Help returns the long text of --help.
func (*FindVectors) Help() string {
	return "The vectors are printed in the order of their ids. Examples:\n\n" +
		`  kissvdb vector find books '{"lang":"es"}' --limit 10` + "\n" +
		`  kissvdb vector find books '{"year":{"$lt":1970}}' --count`
}

// Run finds the vectors.
func (c *FindVectors) Run(ctx context.Context, s *Session) error {
	filter, err := s.filter("<filter>", c.Filter)
	if err != nil {
		return err
	}
	vectors := s.Vectors(c.Collection)
	if c.Count {
		count, err := vectors.Count(ctx, filter)
		if err != nil {
			return err
		}
		return s.Out.Note(map[string]int{"count": count}, "%d", count)
	}
	var options []client.FindOption
	if c.Limit > 0 {
		options = append(options, client.Limit(int(c.Limit)))
	}
	columns := []string{"ID", "META"}
	if c.IncludeVector {
		columns, options = append(columns, "VECTOR"), append(options, client.WithVectors())
	}
	rows := s.Out.Rows(columns...)
	for point, err := range vectors.Find(ctx, filter, options...) {
		if err != nil {
			return err
		}
		meta, _ := point.Meta.(json.RawMessage)
		cells := []string{point.ID, formatMeta(meta), formatVector(point.Vector)}
		if err := rows.Add(pointJSON(point), cells[:len(columns)]...); err != nil {
			return err
		}
	}
	return rows.Close()
}

// DeleteVectors deletes one or more vectors.
type DeleteVectors struct {
	Collection string `arg:"" help:"Name of the collection."`
	ID         string `arg:"" name:"id" optional:"" help:"Id of the vector."`
	Filter     string `placeholder:"JSON" help:"Delete the vectors whose metadata matches instead."`
	All        bool   `help:"Delete the whole collection instead."`
}

// Help returns the long text of --help.
func (*DeleteVectors) Help() string {
	return "Examples:\n\n" +
		"  kissvdb vector del books 17\n" +
		"  kissvdb vector del books --filter '{\"lang\":\"es\"}'\n" +
		"  kissvdb vector del books --all"
}

// Run deletes the vectors.
func (c *DeleteVectors) Run(ctx context.Context, s *Session) error {
	vectors := s.Vectors(c.Collection)
	if err := chooseOne(c.ID, c.Filter, c.All); err != nil {
		return err
	}
	if c.ID != "" {
		return s.printDeleted(true, vectors.Delete(ctx, c.ID), c.Collection+"/"+c.ID)
	}
	if c.All {
		return s.printDeleted(true, vectors.Drop(ctx), c.Collection)
	}
	filter, err := s.filter("--filter", c.Filter)
	if err != nil {
		return err
	}
	deleted, err := vectors.DeleteMatching(ctx, filter)
	return s.printDeletedCount(deleted, err, "vector")
}
