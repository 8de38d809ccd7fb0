package reserve

import (
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
)

func TestAdmitSQLDecodesNothingWithoutVolumes(t *testing.T) {
	store, err := fsm.Open(fsm.Config{Dir: t.TempDir(), Events: event.Config{SegmentBytes: 1 << 30, Retention: 1, Ring: 1}})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	r := &Reserves{cfg: Config{Store: store}}
	insert := record.SQLStatement{SQL: []byte("INSERT INTO t VALUES (?)"), Params: record.NewSQLParams(record.SQLValue{})}
	rec := record.NewSQLExec(insert).Append(nil)
	if n := testing.AllocsPerRun(10_000, func() { err = r.AdmitSQL(rec) }); n > 0 || err != nil {
		t.Errorf("AdmitSQL makes %v allocations, and returns %v", n, err)
	}
}
