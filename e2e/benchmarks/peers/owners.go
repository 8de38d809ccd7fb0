package main

import (
	"context"
	"fmt"
)

const (
	owners, rowsPerOwner = 10_000, 20
	// ownerStride has no factor in common with owners, so consecutive writes go to distant owners and reach them all.
	ownerStride = 7919
)

// A taskSchema defines the table tasks, and the query with which each owner follows their own rows.
type taskSchema struct {
	script string
	id     string // the expression for the id of the row with the number value
	query  string
}

const (
	plainTasks  = "CREATE TABLE tasks (owner INTEGER, id INTEGER PRIMARY KEY, version INTEGER, title TEXT); "
	byOwner     = "CREATE INDEX by_owner ON tasks (owner)"
	newestTasks = "SELECT version, id, title FROM tasks WHERE owner = ? ORDER BY id DESC LIMIT 20"
)

func indexedTasks() taskSchema { return taskSchema{plainTasks + byOwner, "value", newestTasks} }

func clusteredTasks() taskSchema {
	const table = "CREATE TABLE tasks (owner INTEGER, id INTEGER, version INTEGER, title TEXT, PRIMARY KEY (owner, id)) WITHOUT ROWID"
	return taskSchema{table, "value", newestTasks}
}

func tasksWithUUIDs() taskSchema {
	const table = "CREATE TABLE tasks (owner TEXT, id TEXT PRIMARY KEY, version INTEGER, title TEXT); "
	return taskSchema{table + byOwner, "lower(hex(randomblob(16)))", newestTasks}
}

func joinedTasks() taskSchema {
	users := fmt.Sprintf("; CREATE TABLE users (id INTEGER PRIMARY KEY, subject TEXT UNIQUE, name TEXT); "+
		"INSERT INTO users SELECT value, value, hex(randomblob(8)) FROM generate_series(0, %d)", owners-1)
	const query = "SELECT version, tasks.id, title, name FROM users JOIN tasks ON owner = users.id WHERE subject = ? " +
		"ORDER BY tasks.id DESC LIMIT 20"
	return taskSchema{plainTasks + byOwner + users, "value", query}
}

func rangeOfTasks() taskSchema {
	const query = "SELECT version, id, title FROM tasks WHERE owner = ? AND version BETWEEN 0 AND 1000 ORDER BY version DESC LIMIT 20"
	return taskSchema{plainTasks + "CREATE INDEX by_version ON tasks (owner, version)", "value", query}
}

// These writes raise the version in the newest row of an owner. The first parameter is the owner.
const (
	updateTask = "UPDATE tasks SET version = version + 1 WHERE owner = ?1 " +
		"AND id = (SELECT max(id) FROM tasks WHERE owner = ?1) RETURNING version"
	insertTask = "INSERT INTO tasks SELECT owner, id + 1000000, version + 1, title FROM tasks WHERE owner = ?1 " +
		"ORDER BY id DESC LIMIT 1 RETURNING version"
)

// An ownerLoad describes a table of tasks and the writes to it.
type ownerLoad struct {
	schema taskSchema
	write  string
	rate   int
}

// measureOwners measures live queries of which each write changes only one. The last load is the opposite case.
func measureOwners(ctx context.Context, dir string) error {
	return runLiveTrials(ctx, dir, "Owners", []liveLoad{
		ownerLoad{indexedTasks(), updateTask, 20}.named("indexed-20-updates"),
		ownerLoad{indexedTasks(), updateTask, 200}.named("indexed-200-updates"),
		ownerLoad{indexedTasks(), insertTask, 200}.named("indexed-200-inserts"),
		ownerLoad{tasksWithUUIDs(), updateTask, 200}.named("uuid-200-updates"),
		ownerLoad{joinedTasks(), updateTask, 200}.named("joined-200-updates"),
		ownerLoad{rangeOfTasks(), insertTask, 200}.named("range-200-inserts"),
		ownerLoad{clusteredTasks(), updateTask, 200}.named("clustered-200-updates"),
		{name: "one-join", viewers: owners, writeRate: liveWriteRate, queries: oneJoin},
	})
}

func (l ownerLoad) named(name string) liveLoad {
	return liveLoad{name: name, viewers: owners, writeRate: l.rate, queries: l.create, write: l.writeAt}
}

// create adds the rows of all owners in turn, as if they had been written over time.
func (l ownerLoad) create(n *node) (query func(owner int) string, err error) {
	const script = `{"script":true,"sql":"%s; INSERT INTO tasks SELECT value %% %d, %s, 0, hex(randomblob(20)) ` +
		`FROM generate_series(0, %d)"}`
	return l.queryOf, sendEach(n, post("/v1/sql/exec", script, l.schema.script, owners, l.schema.id, owners*rowsPerOwner-1))
}

func (l ownerLoad) writeAt(i int) liveWrite {
	owner := i * ownerStride % owners
	return liveWrite{body: fmt.Sprintf(`{"sql":%q,"params":[%d]}`, l.write, owner), from: owner, until: owner + 1}
}

func (l ownerLoad) queryOf(owner int) string {
	return fmt.Sprintf(`{"sql":%q,"params":[%d]}`, l.schema.query, owner)
}
