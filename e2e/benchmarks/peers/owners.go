package main

import (
	"context"
	"fmt"
)

const (
	owners = 10_000
	// ownerStride has no factor in common with owners, so consecutive writes go to distant owners and reach them all.
	ownerStride = 7919
)

// These are the definitions of the table tasks, in which each owner follows their own rows.
const (
	clusteredTasks = "CREATE TABLE tasks (owner INTEGER, id INTEGER, version INTEGER, title TEXT, " +
		"PRIMARY KEY (owner, id)) WITHOUT ROWID"
	plainTasks   = "CREATE TABLE tasks (owner INTEGER, id INTEGER PRIMARY KEY, version INTEGER, title TEXT)"
	coveredTasks = plainTasks + "; CREATE INDEX by_owner ON tasks (owner, id, version, title)"
	indexedTasks = plainTasks + "; CREATE INDEX by_owner ON tasks (owner)"
)

// These writes raise the version in the newest row of an owner. The first parameter is the owner.
const (
	updateTask = "UPDATE tasks SET version = version + 1 WHERE owner = ?1 " +
		"AND id = (SELECT max(id) FROM tasks WHERE owner = ?1) RETURNING version"
	insertTask = "INSERT INTO tasks SELECT owner, id + 1000000, version + 1, title FROM tasks WHERE owner = ?1 " +
		"ORDER BY id DESC LIMIT 1 RETURNING version"
)

// An ownerLoad describes a table of tasks and the writes to it.
type ownerLoad struct {
	schema string
	rows   int // the rows of each owner
	write  string
	rate   int
}

// measureOwners measures live queries of which each write changes only one. The last load is the opposite case.
func measureOwners(ctx context.Context, dir string) error {
	return runLiveTrials(ctx, dir, "Owners", []liveLoad{
		ownerLoad{clusteredTasks, 20, updateTask, 20}.named("clustered-20-updates"),
		ownerLoad{clusteredTasks, 20, insertTask, 20}.named("clustered-20-inserts"),
		ownerLoad{clusteredTasks, 20, updateTask, 200}.named("clustered-200-updates"),
		ownerLoad{clusteredTasks, 10, updateTask, 200}.named("dense-200-updates"),
		ownerLoad{coveredTasks, 20, updateTask, 20}.named("covered-20-updates"),
		ownerLoad{indexedTasks, 20, updateTask, 200}.named("indexed-200-updates"),
		{name: "one-join", viewers: owners, writeRate: liveWriteRate, queries: oneJoin},
	})
}

func (l ownerLoad) named(name string) liveLoad {
	return liveLoad{name: name, viewers: owners, writeRate: l.rate, queries: l.create, write: l.writeAt}
}

// create adds the rows of all owners in turn, as if they had been written over time.
func (l ownerLoad) create(n *node) (query func(owner int) string, err error) {
	const script = `{"script":true,"sql":"%s; INSERT INTO tasks SELECT value %% %d, value, 0, hex(randomblob(20)) ` +
		`FROM generate_series(0, %d)"}`
	return tasksOf, sendEach(n, post("/v1/sql/exec", script, l.schema, owners, owners*l.rows-1))
}

func (l ownerLoad) writeAt(i int) liveWrite {
	owner := i * ownerStride % owners
	return liveWrite{body: fmt.Sprintf(`{"sql":%q,"params":[%d]}`, l.write, owner), from: owner, until: owner + 1}
}

func tasksOf(owner int) string {
	return fmt.Sprintf(`{"sql":"SELECT version, id, title FROM tasks WHERE owner = ? ORDER BY id DESC LIMIT 20",`+
		`"params":[%d]}`, owner)
}
