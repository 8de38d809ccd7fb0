package httpd

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLingering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var few, many strangers
		first := new(slot)
		many.tolerate(first)
		for range maxArriving {
			few.tolerate(new(slot))
			many.tolerate(new(slot))
		}
		if few.lingering() != nil || many.lingering() != first {
			t.Error("among connections that have just arrived, only too many must linger")
		}
		time.Sleep(2 * burstGrace)
		if few.lingering() == nil {
			t.Error("no connection lingers after the grace period")
		}
	})
}
