package sqlite

import (
	"fmt"
	"math"
)

// A client's transaction may create temporary objects. They are stored in the writing connection, which no
// other request uses while the transaction holds the write lock. At the end of the transaction that
// connection is replaced, which drops all temporary objects in constant time.

// maxTemporary is how many bytes the temporary tables and indexes may have.
const maxTemporary = 512 << 20

// useTemporary records that the transaction has temporary objects, and limits their size. It is called
// before each statement that changes such an object.
func (w *writer) useTemporary(s *statement) error {
	w.temporary = true
	pages := maxTemporary / pageSize
	if w.approved {
		pages = math.MaxInt32
	}
	if !s.schema && pages == w.temporaryPages {
		return nil
	}
	w.temporaryPages = pages
	w.c.authorizer.inRecord = false // Within a record, the authorizer would deny the pragma.
	defer func() { w.c.authorizer.inRecord = true }()
	return w.c.db.Exec(fmt.Sprintf("PRAGMA temp.max_page_count=%d", pages))
}

// dropTemporary drops all temporary objects by replacing the connection, and begins the next transaction.
func (w *writer) dropTemporary() error {
	w.temporary = false
	return w.reconnect()
}
