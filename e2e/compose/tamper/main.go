// Command tamper runs SQL on the database file of a stopped node. Unlike the program sqlite3, it keeps the checksums of
// the pages valid, so that the node's data differs from the other nodes' data without being damaged.
//
//	tamper FILE SQL
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/ncruces/go-sqlite3"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "tamper:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("the arguments are FILE and SQL")
	}
	db, err := sqlite3.OpenFlags(args[0], sqlite3.OPEN_READWRITE)
	if err != nil {
		return err
	}
	return errors.Join(db.Exec(args[1]), db.Close())
}
