package event

import (
	"encoding/base64"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func TestOnlyLargeEventsWithoutRepetitionsStayUncompressed(t *testing.T) {
	t.Parallel()
	random := rand.NewChaCha8([32]byte{})
	encoded := func(size int) string {
		raw := make([]byte, size/4*3)
		random.Read(raw)
		return base64.StdEncoding.EncodeToString(raw)
	}
	repeated := func(size int) string { return strings.Repeat(encoded(size/4), 4) }
	for _, c := range []struct {
		name        string
		value       func(size int) string
		size        int
		least, most float64
	}{
		{"small", encoded, 1000, 0.7, 0.8},
		{"large", encoded, 6000, 0.99, 1.01},
		{"larger than a block", encoded, 100_000, 0.99, 1.01},
		{"large with repetitions", repeated, 6000, 0.15, 0.22},
	} {
		s, err := newSegmentWriter(io.Discard, open(t, testConfig(t.TempDir())).dir.enc, 1, 0)
		for offset := uint64(1); err == nil && len(s.seg.blocks) < 4; offset++ {
			e := record.Event{Offset: offset, Type: record.StateUpdated, Key: []byte("k"), Value: []byte(`"` + c.value(c.size) + `"`)}
			err = s.add(appendFrame(nil, &e), &e)
		}
		if err != nil {
			t.Fatal(err)
		}
		if share := float64(s.seg.size) / float64(s.seg.content()); share < c.least || share > c.most {
			t.Errorf("%s: the segment has %.2f of its content's size", c.name, share)
		}
	}
}
