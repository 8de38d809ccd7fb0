package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
	"github.com/ncruces/go-sqlite3/ext/rtree"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// withPrivateDatabase calls use with an empty database in memory. Like the databases of most tools, it accepts
// double-quoted strings, and has foreign keys off.
func withPrivateDatabase(ctx context.Context, use func(*sqlite3.Conn) error) (err error) {
	defer func() {
		if reason := recover(); reason != nil { // The engine panics if it runs out of memory.
			err = fmt.Errorf("SQLite cannot run the migrations: %v", reason)
		}
	}()
	db, err := sqlite3.Open(":memory:")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	db.SetInterrupt(ctx)
	db.Limit(sqlite3.LIMIT_ATTACHED, 0)
	_, errDDL := db.Config(sqlite3.DBCONFIG_DQS_DDL, true)
	_, errDML := db.Config(sqlite3.DBCONFIG_DQS_DML, true)
	if err := errors.Join(errDDL, errDML, fts5.Register(db), rtree.Register(db), db.Exec("PRAGMA foreign_keys=OFF")); err != nil {
		return err
	}
	return use(db)
}

// shapesSchema reports whether a private database must run a statement to get the right schema. The other statements
// may need rows or functions of the application.
func shapesSchema(sql string) bool {
	return slices.Contains([]string{"CREATE", "ALTER", "DROP", "PRAGMA", "SAVEPOINT", "RELEASE", "ROLLBACK"}, syntax.FirstWord(sql))
}
