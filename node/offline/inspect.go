package offline

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/archive"
)

// Contents describes a backup or a data directory.
type Contents struct {
	Offset    uint64         `json:"offset"` // the offset of the newest change
	Time      time.Time      `json:"time"`
	Snapshot  uint64         `json:"snapshot"`    // offset of the newest snapshot
	Entries   int            `json:"log_entries"` // the number of log entries after the snapshot
	Segments  int            `json:"segments"`    // the number of segments in the event log
	Oldest    uint64         `json:"oldest"`      // the offset of the oldest event in the event log
	Keys      int            `json:"keys"`        // the number of keys, not counting documents
	Documents map[string]int `json:"documents"`
	Vectors   []VectorCount  `json:"vectors"`
	Tables    map[string]int `json:"tables"` // the number of rows in each table that can be scanned
	// Uncounted has SQLite's error for each other table.
	Uncounted map[string]string `json:"uncounted,omitempty"`
	// Complete is false if the source has later changes that a gap in its log makes unreachable.
	Complete bool `json:"complete"`
}

// VectorCount is the size of a vector collection.
type VectorCount struct {
	Collection string `json:"collection"`
	Dim        int    `json:"dim"`
	Metric     string `json:"metric"`
	Count      uint64 `json:"count"`
}

// Inspect reads all of source, as Restore would, and verifies all checksums. It does not
// change source, and needs space for a copy in cfg.Dir, a temporary directory.
func Inspect(ctx context.Context, cfg Config, source archive.Target, to RestorePoint) (c *Contents, err error) {
	cfg.Events = event.Config{SegmentBytes: segmentBytes, Retention: 1 << 16} // keeps all events
	err = read(ctx, cfg, source, to, func(d *Data) error {
		c = &d.Contents
		return nil
	})
	return c, err
}

func (c *Contents) read(ctx context.Context, store *fsm.FSM) error {
	history := store.Events().Stats()
	c.Segments, c.Oldest = history.Segments, history.Oldest
	store.View(func(v *fsm.View) {
		c.Offset, c.Time = v.Offset, time.UnixMilli(v.Time)
		infos := v.Vectors.Deferred()
		for _, reader := range v.Vectors.Readers(v.Offset, v.Time) {
			infos = append(infos, reader.Info())
		}
		slices.SortFunc(infos, func(a, b vector.Info) int { return strings.Compare(a.Name, b.Name) })
		for _, info := range infos {
			c.Vectors = append(c.Vectors, VectorCount{info.Name, info.Dim, info.Metric.String(), info.Live})
		}
		for item := range v.State.All("") {
			if item.Expired(v.Time) || strings.HasPrefix(item.Key(), "docidx:") {
				continue
			}
			if collection, _, ok := record.SplitDocumentKey(item.Key()); ok {
				c.Documents[collection]++
			} else {
				c.Keys++
			}
		}
	})
	if err := store.SpillError(); err != nil {
		return err
	}
	tables, err := tableNames(ctx, store)
	if err != nil {
		return err
	}
	c.Uncounted = map[string]string{}
	for _, table := range tables {
		rows, err := column(ctx, store, `SELECT count(*) FROM "`+strings.ReplaceAll(table, `"`, `""`)+`"`)
		// Some intact virtual tables cannot be scanned, such as a full-text table without content and column sizes.
		if refused, ok := errors.AsType[*fault.Error](err); ok && refused.SQLiteCode == "SQLITE_ERROR" {
			c.Uncounted[table] = refused.Message
			continue
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", table, err)
		}
		if c.Tables[table], err = strconv.Atoi(rows[0]); err != nil {
			return err
		}
	}
	return nil
}

// tableNames returns the names of the tables that clients have created.
func tableNames(ctx context.Context, store *fsm.FSM) ([]string, error) {
	return column(ctx, store, `SELECT name FROM pragma_table_list
		WHERE schema = 'main' AND type IN ('table', 'virtual')
		AND name NOT LIKE 'sqlite@_%' ESCAPE '@' AND name NOT LIKE '@_kissvdb%' ESCAPE '@' ORDER BY name`)
}

// column returns the first column of a query.
func column(ctx context.Context, store *fsm.FSM, sql string) (values []string, err error) {
	var now int64
	store.View(func(v *fsm.View) { now = v.Time })
	reader, err := store.SQLQueries().Reader(ctx)
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	if err := reader.Begin(now); err != nil {
		return nil, err
	}
	res, err := reader.Query(ctx, &sqlite.Query{SQLStatement: record.SQLStatement{SQL: []byte(sql)}})
	for _, row := range res.Rows {
		if row[0].Type == record.SQLInteger {
			values = append(values, strconv.FormatInt(row[0].Int, 10))
		} else {
			values = append(values, string(row[0].Bytes))
		}
	}
	return values, err
}
