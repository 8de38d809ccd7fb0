package client

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// readAll returns the events of a stream that ends somewhere.
func readAll(stream []byte) (all []*frame) {
	frames := newFrames(bytes.NewReader(stream), func() {})
	for {
		f, err := frames.next()
		if err != nil {
			return all
		}
		all = append(all, f)
	}
}

// FuzzFrames: whatever comes, what was read of a stream that is cut is what the
// whole stream begins with. A part of an event is none.
func FuzzFrames(f *testing.F) {
	f.Add([]byte("event: hello\ndata: {\"head\":1}\n\n: keepalive\n\nevent: state_updated\nid: 42\ndata: {\"offset\":42}\n\n"), uint16(60))
	f.Add([]byte("data: a\r\ndata:b\r\n\r\nid: x\n\n"), uint16(12))
	f.Fuzz(func(t *testing.T, stream []byte, cut uint16) {
		whole := readAll(stream)
		part := readAll(stream[:min(int(cut), len(stream))])
		if len(part) > len(whole) || len(part) > 0 && !reflect.DeepEqual(part, whole[:len(part)]) {
			t.Errorf("%d events of a part, %d of the whole", len(part), len(whole))
		}
		for _, event := range whole {
			for _, decode := range []func(*frame) (Event, error){decodeEvent, decodeGap, decodeProgress} {
				if e, err := decode(event); err == nil {
					_, _ = e.Vector()
				}
			}
		}
	})
}

// TestCodes: the client has a name for every code of the server.
func TestCodes(t *testing.T) {
	known := map[Code]bool{}
	for _, code := range []Code{ErrInvalidArgument, ErrDimMismatch, ErrSQLite, ErrUnauthorized, ErrForbidden, ErrNotFound, ErrNotEnabled, ErrMethodNotAllowed,
		ErrRequestTimeout, ErrRevisionMismatch, ErrAlreadyExists, ErrPayloadTooLarge, ErrUnsupportedMediaType, ErrUnprocessable,
		ErrIdempotencyMismatch, ErrIdempotencyExpired, ErrInternal, ErrNoLeader, ErrStaleRead, ErrOverloaded, ErrTimeout, ErrInsufficientStorage} {
		known[code] = true
	}
	for _, code := range fault.Codes() {
		if !known[Code(code.String())] {
			t.Errorf("no constant for %s", code)
		}
	}
}
