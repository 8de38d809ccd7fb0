package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// A node that the user restarts in another terminal is not a child of "kissvdb dev", so two file locks tie them
// together. The node stops when dev unlocks its devRecord, which also happens if dev is killed. In turn, dev waits
// until no such node holds a lock on the cluster's folder.

const (
	// devRecordVariable is the environment variable that gives a restarted node the path of the devRecord.
	devRecordVariable = "KISSVDB_DEV"
	// devStopTime is how long dev waits for restarted nodes to stop.
	devStopTime = 6 * time.Second
	devLockPoll = 50 * time.Millisecond
)

// followDev returns a child of ctx that ends when the dev process that has published the given record stops. If no such
// process is running, the node is independent. The caller must call stopped once it has closed dataDir.
func followDev(ctx context.Context, recordPath, dataDir string) (_ context.Context, stopped func()) {
	record, err := os.Open(recordPath)
	if err != nil {
		return ctx, func() {}
	}
	if tryLock(record, syscall.LOCK_SH) { // The record was left behind by a dev process that was killed.
		record.Close()
		return ctx, func() {}
	}
	folder, err := os.Open(filepath.Dir(dataDir))
	if err != nil {
		record.Close()
		return ctx, func() {}
	}
	tryLock(folder, syscall.LOCK_SH) // If this fails, dev does not wait for the node.
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		awaitLock(ctx, record, syscall.LOCK_SH)
		cancel()
	}()
	return ctx, func() {
		cancel()
		<-done
		record.Close()
		folder.Close()
	}
}

// awaitRestarted waits up to devStopTime for the restarted nodes of the cluster in dir to stop, even if ctx has ended.
func awaitRestarted(ctx context.Context, dir string) {
	folder, err := os.Open(dir)
	if err != nil {
		return
	}
	defer folder.Close()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), devStopTime)
	defer cancel()
	awaitLock(ctx, folder, syscall.LOCK_EX)
}

// lockDevData creates the folder of a cluster, and keeps a second dev from replacing the keys in it.
func lockDevData(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, "dev.lock"), os.O_RDONLY|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	if !tryLock(f, syscall.LOCK_EX) {
		f.Close()
		return nil, fmt.Errorf("another kissvdb dev uses %s; stop it or choose another folder with --data-dir", dir)
	}
	return func() { f.Close() }, nil
}

// tryLock locks f without waiting. It returns false only if another lock is in the way.
func tryLock(f *os.File, how int) bool {
	return !errors.Is(syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}

// awaitLock repeats tryLock until it succeeds or ctx ends.
func awaitLock(ctx context.Context, f *os.File, how int) {
	for !tryLock(f, how) {
		if !task.Sleep(ctx, devLockPoll) {
			return
		}
	}
}
