package node

import (
	"context"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
)

// TestVisitorsPayForTheirIndexes checks that a find does not leave the Crowd while it waits for the index that it has
// started to build.
func TestVisitorsPayForTheirIndexes(t *testing.T) {
	t.Parallel()
	n := open(t, func(s *settings) { s.Vectors.NoIndex = true })
	fillCollections(t, n, 2*cheapScanItems, 1)
	entered, left := 0, 0
	ctx := WithVisitorLimits(timeout(t), func(context.Context) (func(time.Duration), error) {
		entered++
		return func(time.Duration) { left++ }, nil
	})
	order, err := filter.ParseSort([]string{"-n"})
	if err != nil {
		t.Fatal(err)
	}
	// On a busy machine, the visitor's time may end before the build.
	if _, err := n.Docs.Find(ctx, "c", &doc.Query{Sort: order, Limit: 1}, false, Read{}); err != nil && err.Error() != errVisitorTime.Error() {
		t.Fatal(err)
	}
	if entered != 1 || left != 1 {
		t.Errorf("the find has entered the crowd %d times, and has left it %d times", entered, left)
	}
}
