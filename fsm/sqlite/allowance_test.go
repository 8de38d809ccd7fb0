package sqlite

import (
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func TestAllowance(t *testing.T) {
	t.Parallel()
	const allowance = 20 * time.Millisecond
	w := openTwin(t, "", false)
	ctx := WithAllowance(t.Context(), allowance)
	run := func(r *Reader, sql string) error {
		_, err := r.Query(ctx, &Query{SQLStatement: record.SQLStatement{SQL: []byte(sql)}})
		return err
	}
	for name, test := range map[string]struct {
		sql   string
		calls int
	}{
		"many steps":   {"SELECT count(*) FROM generate_series(1, 50000000)", 1},
		"few steps":    {"SELECT sum(length(hex(zeroblob(900000 + value)))) FROM generate_series(1, 60)", 1},
		"many queries": {"SELECT count(*) FROM generate_series(1, 5000)", 10_000},
	} {
		r := w.begunReader()
		var err error
		for i := 0; i < test.calls && err == nil; i++ {
			err = run(r, test.sql)
		}
		r.Close()
		if err == nil || !strings.HasSuffix(err.Error(), "may use 20ms of processor time") {
			t.Errorf("%s: %v", name, err)
		}
		r = w.begunReader()
		w.must(run(r, "SELECT length(hex(zeroblob(1000)))"))
		r.Close()
	}
}
