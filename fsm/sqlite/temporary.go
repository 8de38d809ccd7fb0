package sqlite

import (
	"fmt"
	"math"
)

// The transaction of a client may have temporary objects. It holds the write lock, so they belong to the
// connection that writes. That is replaced at the end of the transaction, which drops them in constant time.

// FormatTemporary is the format from which it may.
const FormatTemporary = 8

// maxTemporary is how many bytes the temporary tables and indexes may have.
const maxTemporary = 512 << 20

// useTemporary is called before a statement that concerns temporary objects.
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
	w.c.authorizer.inRecord = false // it would refuse the pragma
	defer func() { w.c.authorizer.inRecord = true }()
	return w.c.db.Exec(fmt.Sprintf("PRAGMA temp.max_page_count=%d", pages))
}

// dropTemporary replaces the connection, and begins the next transaction.
func (w *writer) dropTemporary() error {
	w.temporary = false
	return w.reconnect()
}
