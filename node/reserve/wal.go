package reserve

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
)

// SQLite's WAL cannot be truncated while a snapshot reads it. A long statement both enlarges the WAL and makes a
// snapshot due, so on a tight disk the snapshot first gives reclaimSQL time to truncate the WAL.

const (
	// The cleaner's snapshots wait for a WAL that is larger than smallWAL, and scheduled snapshots for a WAL that is
	// larger than ordinaryWAL.
	smallWAL    = 32 << 20
	ordinaryWAL = 128 << 20
	// A snapshot waits for walPatience after the last sign of progress, and for longestWALWait in total.
	walPatience    = 2 * time.Second
	longestWALWait = 20 * time.Second
)

// AwaitWAL delays a scheduled snapshot that would need the disk space of an oversized WAL.
func AwaitWAL(ctx context.Context, store *fsm.FSM, disk *space.Account) {
	disk.Measure()
	awaitWAL(ctx, store, disk, ordinaryWAL)
}

// awaitWAL waits until the WAL has at most limit bytes, unless the disk can afford the WAL or waiting is of no use.
func awaitWAL(ctx context.Context, store *fsm.FSM, disk *space.Account, limit int64) {
	ctx, cancel := context.WithTimeout(ctx, longestWALWait)
	defer cancel()
	sql, progressed := store.SQLUsage(), time.Now()
	for ok := true; ok; ok = task.Sleep(ctx, space.Poll) {
		switch size := sql.OnDataDisk(sql.WALBytes()); {
		case size <= limit || disk.Shortfall()+size <= 0:
			return
		case store.SQLWAL().WillShrink() && disk.State() < space.Stopped:
			progressed = time.Now()
		case store.SQLTransactions().Stats().AwaitsRoom: // The statement holds the WAL, and waits for the cleaner.
			return
		case time.Since(progressed) > walPatience:
			return
		}
	}
}
