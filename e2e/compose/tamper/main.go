// Command tamper runs SQL on the database file of a stopped node. Unlike the program sqlite3, it keeps the checksums of
// the pages valid, so that the node's data differs from the other nodes' data without being damaged.
//
//	tamper FILE SQL
package main

import (
	"errors"
	"log"
	"os"

	"github.com/ncruces/go-sqlite3"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: tamper FILE SQL")
	}
	db, err := sqlite3.OpenFlags(os.Args[1], sqlite3.OPEN_READWRITE)
	if err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(db.Exec(os.Args[2]), db.Close()); err != nil {
		log.Fatal(err)
	}
}
