package embedding

import (
	"context"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// expectSilence checks that the node writes nothing once it has had no work for 25 seconds.
func (f *fixture) expectSilence() {
	f.t.Helper()
	time.Sleep(25 * time.Second)
	offset := f.node.Offset()
	time.Sleep(time.Minute)
	if written := f.node.Offset() - offset; written > 0 || f.leaseRevision() != 0 {
		f.t.Fatalf("an idle node has caused %d events, and the lease has the revision %d", written, f.leaseRevision())
	}
}

func TestIdleNodeWritesNothing(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		f.expectSilence()
		f.put("1", "a", "Rinse the filter")
		f.within(100*time.Millisecond, "the passage", func() bool { return f.isIndexed("1") })
		f.expectSilence()

		offset := f.node.Offset()
		f.restart()
		f.set(testSetting("m"))
		f.expect(f.ask("a", "filter", 1), "1: Rinse the filter")
		f.expectSilence()
		if f.node.Offset() != offset {
			t.Error("a restart, the same setting or a question has caused a write")
		}
	})
}

func TestIdleNodeNoticesWork(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		f.put("1", "a", "Rinse the filter")
		f.expectSilence()
		f.must(f.node.Vectors.Drop(f.ctx, record.VectorDrop{Collection: []byte(f.active().name)}, nil))
		f.within(2*time.Second, "the repair", func() bool { return f.isIndexed("1") })
		f.expectSilence()

		nodetest.PutKeys(t, f.node, reportLag)
		offset := f.node.Offset()
		f.within(2*time.Second, "a recent report", func() bool {
			last, _ := f.readReport(f.ctx, f.active())
			return offset < last.Done+reportLag/2
		})
		f.expectSilence()

		f.Close()
		f.delete("1")
		f.restart()
		f.within(time.Second, "the delete", func() bool { return f.status(0).Passages == 0 })
	})
}

func TestFailingQuestionsWriteOnce(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		f.put("1", "a", "Rinse the filter")
		f.expectSilence()
		f.fake.Fail(faults{Delay: 200 * time.Millisecond})
		impatient, cancel := context.WithTimeout(f.ctx, 100*time.Millisecond)
		defer cancel()
		f.must(f.Ask(impatient, "c", &Question{Text: "filter", Limit: 1, PerDocument: 1}, node.Read{}))
		time.Sleep(checkInterval)
		if s := f.status(0); s.Error != "" {
			t.Errorf("an impatient asker has caused the error %q", s.Error)
		}
		for _, c := range []struct {
			faults faults
			want   string
		}{
			{faults{Status: 401}, "the last question was ranked by words alone, on the node n1: " +
				"the provider answers with status 401: the provider is out of order"},
			{faults{OtherModel: true}, "the last question was ranked by words alone, on the node n1: " + errOtherModel.message},
			{faults{}, ""},
		} {
			f.fake.Fail(c.faults)
			offset := f.node.Offset()
			for range 10 {
				f.ask("a", "filter", 1)
				time.Sleep(checkInterval / 10)
			}
			if s := f.status(0); s.Error != c.want || s.Offset != offset+1 {
				t.Errorf("%+v: after %d events, the error is %q", c.faults, s.Offset-offset, s.Error)
			}
		}
	})
}
