package commands

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Watch prints changes as they happen.
type Watch struct {
	Prefix     string     `arg:"" optional:"" help:"Only keys that begin with this."`
	Since      string     `placeholder:"OFFSET" help:"Begin after this offset; also now or oldest. Without it, the last 10 changes come first."`
	Cluster    string     `placeholder:"ID" help:"With --since: the cluster that the offset came from. Another cluster begins with a gap."`
	Types      []string   `placeholder:"TYPE" help:"Only events of these types, such as state_updated."`
	Collection string     `placeholder:"NAME" help:"Only documents and vectors of this collection."`
	Filter     string     `placeholder:"JSON" help:"With --collection: only documents that match, and vectors by their metadata."`
	Tables     []string   `placeholder:"TABLE" help:"Only changes of these SQL tables."`
	Snapshot   bool       `help:"Begin with what there is."`
	First      int64      `min:"0" max:"1000000000" default:"0" placeholder:"N" help:"With --collection: follow only the first N documents, beginning with what there is."`
	Sort       SortFields `placeholder:"FIELD,..." help:"With --first: fields to sort by. A minus before a field reverses its order."`
	Limit      int64      `min:"0" max:"1000000000" default:"0" help:"End after so many events; 0 = never."`
}

// Help returns the long text of --help.
func (*Watch) Help() string {
	return "Continues on another node if one fails, without losing or repeating a change. Examples:\n\n" +
		"  kissvdb watch job:\n" +
		"  kissvdb watch --collection tasks --filter '{\"state\":\"open\"}' --snapshot -o json"
}

// recentEvents is the number of past events that watch prints by default.
const recentEvents = 10

// otherCluster is the Reason of the gap event that a stream delivers when it reconnects to a different
// cluster. The offsets of that cluster are unrelated to the offsets seen so far.
const otherCluster = "other_cluster"

// Run follows the stream until ctx is done or the limit is reached.
func (c *Watch) Run(ctx context.Context, s *Session) error {
	want := client.Events{
		KeyPrefix: c.Prefix, Types: c.Types, Collection: c.Collection, Tables: c.Tables,
		Snapshot: c.Snapshot || c.First > 0, Sort: c.Sort, Limit: int(c.First), Cluster: c.Cluster,
	}
	var err error
	if want.Filter, err = s.filter("--filter", c.Filter); err != nil {
		return err
	}
	if want.After, err = c.start(ctx, s); err != nil {
		return err
	}
	if err := s.Out.LineHeader("OFFSET", "TIME", "TYPE", "SUBJECT", "DETAIL"); err != nil {
		return err
	}
	left, last, head := c.Limit, "", s.Offset()
	for event, err := range s.Stream(ctx, want) {
		if ctx.Err() != nil {
			return nil // interrupted by the user
		}
		if err != nil {
			return err
		}
		if isBookkeeping(event.Key, c.Prefix) {
			continue
		}
		if c.First > 0 && event.Type == client.Progress && last == client.Progress {
			// With --first, a progress event marks the end of a group of changes. Skip it if the previous
			// event was a progress event too, because the group would be empty.
			continue
		}
		leadingGap := last == "" && event.Type == client.Gap && event.Offset <= head && event.Reason != otherCluster
		last = event.Type
		if leadingGap && c.Since == "" {
			// The stream begins with a gap event, which says that some past changes are no longer
			// available. Do not print it, because without --since the user has not asked for those changes.
			continue
		}
		if err := s.printEvent(&event); err != nil {
			return err
		}
		left--
		if left == 0 {
			return nil
		}
	}
	return nil
}

// isBookkeeping reports whether key is one of the nodes' own keys, and the user has not selected it by a prefix. Lists of
// changes leave them out, because the lease of the embedding alone would add a line every few seconds.
func isBookkeeping(key, prefix string) bool {
	return prefix == "" && access.IsBookkeeping(key)
}

// start returns the offset after which the stream begins.
func (c *Watch) start(ctx context.Context, s *Session) (uint64, error) {
	switch {
	case c.Snapshot && c.Since != "":
		return 0, usage.Invalid("--snapshot, --since", "give one of them")
	case c.First > 0 && c.Since != "":
		return 0, usage.Invalid("--first, --since", "give one of them")
	case c.Cluster != "" && c.Since == "":
		return 0, usage.Invalid("--cluster", "needs --since")
	case c.First > 0 && c.Collection == "":
		return 0, usage.Invalid("--first", "needs --collection")
	case c.First == 0 && c.Sort != nil:
		return 0, usage.Invalid("--sort", "needs --first")
	case c.Snapshot || c.First > 0:
		return 0, nil
	case c.Since == "now":
		return client.Now, nil
	case c.Since == "oldest":
		return client.Oldest, nil
	case c.Since != "":
		offset, err := strconv.ParseUint(c.Since, 10, 63)
		if err != nil {
			return 0, usage.Invalid("--since", "is neither an offset nor now or oldest")
		}
		return offset, nil
	}
	// Send a cheap request to learn the latest offset, which every response carries.
	if err := s.Call(ctx, http.MethodGet, "/v1/state?limit=1", nil, nil); err != nil {
		return 0, err
	}
	newest := s.Offset()
	return newest - min(newest, recentEvents), nil
}

// marker is the JSON output for an event that is not a change.
type marker struct {
	Type   string `json:"type"`
	Offset uint64 `json:"offset"`

	// These fields are set only for gap events.
	From    uint64 `json:"from_offset,omitempty"`
	Reason  string `json:"reason,omitempty"`
	Cluster string `json:"cluster,omitempty"`
}

// printEvent prints an event.
func (s *Session) printEvent(e *client.Event) error {
	object, subject, detail := any(e.Raw), e.Key, string(e.Value)
	switch {
	case e.Type == client.Gap:
		object, detail = marker{e.Type, e.Offset, e.From, e.Reason, e.Cluster}, markers[e.Type]
		if e.Reason == otherCluster {
			detail = "the following changes are from another cluster, " + e.Cluster
		}
	case e.Type == client.Snapshot || e.Type == client.Progress:
		object, detail = marker{Type: e.Type, Offset: e.Offset}, markers[e.Type]
	case e.Type == client.SQLExecuted:
		subject, detail = strings.Join(e.Tables, ","), describeRows(e)
	case e.Collection != "":
		subject = e.Collection
		if e.ID != "" {
			subject += "/" + e.ID
		}
		if e.Value == nil {
			detail = formatMeta(e.Meta)
		}
	}
	when := ""
	if !e.Time.IsZero() {
		when = formatSecond(e.Time)
	}
	return s.Out.Line(object, strconv.FormatUint(e.Offset, 10), when, e.Type, subject, cmp.Or(detail, e.Reason))
}

// markers describes the events that are not changes.
var markers = map[string]string{
	client.Gap:      "earlier changes are no longer available",
	client.Snapshot: "what there is",
	client.Progress: "and then each change",
}

// describeRows summarizes the rows that an SQL statement changed.
func describeRows(e *client.Event) string {
	var rows []string
	for _, row := range e.Rows {
		text := row.Op + " " + row.Table
		if row.RowID != nil {
			text += " " + strconv.FormatInt(*row.RowID, 10)
		}
		rows = append(rows, text)
	}
	if e.MoreRows {
		rows = append(rows, "...")
	}
	return strings.Join(rows, ", ")
}
