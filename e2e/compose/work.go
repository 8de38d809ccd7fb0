package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
)

const (
	visits     = "visits" // the name of both collections and of the table
	end        = "end"    // the key that is written last
	namePrefix = "visit-" // begins the key, the ids and the row of each write

	eventsOfWrite = 4
)

func prepare(ctx context.Context, c *client.Client) error {
	if _, err := c.Exec(ctx, "CREATE TABLE "+visits+" (name TEXT PRIMARY KEY)"); err != nil {
		return err
	}
	return c.Vectors(visits).Create(ctx, 2, client.Cosine)
}

func name(writer, n int) string { return fmt.Sprintf("%s%d-%d", namePrefix, writer, n) }

// value returns what the nth transaction of a writer puts under its key.
func value(n int) any {
	if *large == 0 || n%4 != 0 {
		return n
	}
	random := make([]byte, base64.StdEncoding.DecodedLen(*large))
	rand.Read(random)
	return base64.StdEncoding.EncodeToString(random)
}

// write commits one transaction that writes to all data models.
func write(ctx context.Context, c *client.Client, writer, n int) error {
	name := name(writer, n)
	var tx client.Tx
	tx.Put(name, value(n))
	tx.PutDocument(visits, name, map[string]int{"n": n})
	tx.UpsertVector(visits, client.Point{ID: name, Vector: []float32{1, float32(n)}})
	tx.Exec("INSERT INTO "+visits+" VALUES (?)", name)
	if err := c.Commit(ctx, &tx); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// follow returns the events after offset, up to and including the write of the key "end". It moves to the
// next node periodically.
func follow(ctx context.Context, c *client.Client, offset uint64) ([]client.Event, error) {
	const eventsPerNode = 100
	var events []client.Event
	for {
		for event, err := range c.Stream(ctx, client.Events{After: offset}) {
			if err != nil {
				return nil, fmt.Errorf("the stream after %d: %w", offset, err)
			}
			if offset++; event.Offset != offset {
				return nil, fmt.Errorf("the stream has %s %d where event %d is due", event.Type, event.Offset, offset)
			}
			events = append(events, event)
			if event.Key == end {
				return events, nil
			}
			if len(events)%eventsPerNode == 0 {
				break
			}
		}
	}
}

// cause returns the name of the write that has caused an event. ok is false if another client has caused the event.
func cause(event *client.Event) (name string, ok bool) {
	switch {
	case event.Type == client.SQLExecuted:
		var row struct{ Name string }
		if len(event.Rows) == 1 {
			_ = json.Unmarshal([]byte(event.Rows[0].Key), &row) // Without a name, the event counts as unexpected.
		}
		return row.Name, slices.Contains(event.Tables, visits)
	case event.Collection == visits:
		return event.ID, true
	}
	return event.Key, strings.HasPrefix(event.Key, namePrefix)
}

// countEvents checks that each write has caused its events exactly once, and that this client has caused no other
// events. written holds the number of writes of each writer. It returns the total number of writes.
func countEvents(events []client.Event, written []int) (total int, err error) {
	caused := map[string]int{}
	for i := range events {
		if name, ok := cause(&events[i]); ok {
			caused[name]++
		}
	}
	for writer, n := range written {
		total += n
		for i := range n {
			name := name(writer, i)
			if caused[name] != eventsOfWrite {
				return 0, fmt.Errorf("the write %s has %d events, want %d", name, caused[name], eventsOfWrite)
			}
			delete(caused, name)
		}
	}
	if len(caused) > 0 {
		return 0, fmt.Errorf("the stream has events of writes that were never made: %v", caused)
	}
	return total, nil
}

// verify compares the events with the writes, and with the data of each node.
func verify(ctx context.Context, c *client.Client, urls []string, events []client.Event, written []int) error {
	total, err := countEvents(events, written)
	if err != nil {
		return err
	}
	for _, url := range urls {
		if err := compare(ctx, c.At(url), events, total); err != nil {
			return fmt.Errorf("%s: %w", url, err)
		}
	}
	fmt.Fprintf(os.Stdout, "%d writes, %d events: none lost, none doubled, the same on %d nodes\n",
		total, eventsOfWrite*total, len(urls))
	return nil
}

// compare checks that a node has these events, and the rows that they wrote.
func compare(ctx context.Context, node *client.Client, events []client.Event, rows int) error {
	next := 0
	for event, err := range node.Stream(ctx, client.Events{After: events[0].Offset - 1}) {
		if err != nil {
			return err
		}
		if !bytes.Equal(event.Raw, events[next].Raw) {
			return fmt.Errorf("event %s was seen as %s", event.Raw, events[next].Raw)
		}
		if next++; next == len(events) {
			break
		}
	}
	var count []struct{ N int }
	answer, err := node.Query(ctx, "SELECT count(*) AS n FROM "+visits)
	if err == nil {
		err = answer.Decode(&count)
	}
	if err == nil && count[0].N != rows {
		err = fmt.Errorf("got %d rows, want %d", count[0].N, rows)
	}
	return err
}

// spill updates, indexes and sorts more data than the SQL engine keeps in memory, and checks the result on
// each node. It runs at the end of the test, when any rolling upgrade of the cluster is complete.
func spill(ctx context.Context, c *client.Client, urls []string) error {
	for _, sql := range []string{
		"CREATE TABLE texts (x TEXT)",
		"WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 1000) " +
			"INSERT INTO texts SELECT printf('%0100d', i) FROM n",
		"UPDATE texts SET x = x || 'a'",
		"INSERT INTO texts SELECT printf('%0100000d', value) FROM generate_series(1, 100)",
		"CREATE INDEX by_text ON texts (x)",
		"CREATE TABLE ranks AS SELECT x, rank() OVER (ORDER BY x DESC) AS place FROM texts " +
			"UNION SELECT x || 'b', 0 FROM texts ORDER BY 1",
		"UPDATE texts SET x = (SELECT place FROM ranks WHERE ranks.x = texts.x) || x",
	} {
		if _, err := c.Exec(ctx, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	const query = "SELECT count(*) AS n, sum(length(x)) AS length " +
		"FROM (SELECT x FROM ranks UNION ALL SELECT x FROM texts ORDER BY x DESC LIMIT -1 OFFSET 1)"
	for _, url := range urls {
		var sums []struct{ N, Length int }
		answer, err := c.At(url).Query(ctx, query)
		if err == nil {
			err = answer.Decode(&sums)
		}
		if err != nil {
			return fmt.Errorf("%s: %s: %w", url, query, err)
		}
		if sums[0].N != 3299 || sums[0].Length != 30307289 {
			return fmt.Errorf("%s returns wrong sums: %+v", url, sums[0])
		}
	}
	return nil
}
