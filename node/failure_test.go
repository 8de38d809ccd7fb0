package node

import (
	"errors"
	"fmt"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/node/integrity"
)

// TestCorruptDatabaseInApplyIsDamage checks that SQLite corruption counts as damage, so that the node
// restarts by itself and restores the database. After other disk errors the node exits.
func TestCorruptDatabaseInApplyIsDamage(t *testing.T) {
	t.Parallel()
	for cause, damaged := range map[error]bool{sqlite3.IOERR_DATA: true, sqlite3.CORRUPT: true, sqlite3.IOERR_WRITE: false} {
		f, log := newFailure(), make(chan error, 1)
		log <- fmt.Errorf("apply entry 1: %w", cause)
		f.watch(t.Context(), log, &host.Disk{}, nil)
		if err := f.err(); errors.Is(err, integrity.ErrDamaged) != damaged {
			t.Errorf("%v: the node stops with %v", cause, err)
		}
	}
}
