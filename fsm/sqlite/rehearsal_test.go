package sqlite

import (
	"errors"
	"testing"
	"time"
)

func TestRehearsalStopsTheCompiler(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec("CREATE TABLE t(a)")
	w.c.authorizer.quota = &quota{deadline: time.Unix(1, 0)}
	if _, err := w.c.statements.prepare([]byte("DELETE FROM t WHERE a = 1")); !errors.Is(err, errSlow) {
		t.Errorf("after the deadline, compiling returns %v", err)
	}
}
