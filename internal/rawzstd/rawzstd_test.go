package rawzstd

import (
	"bytes"
	"errors"
	"testing"

	"github.com/klauspost/compress/zstd"
)

func stream(t *testing.T, data []byte) []byte {
	t.Helper()
	var frame bytes.Buffer
	w := NewWriter(&frame)
	_, err := w.Write(data)
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return frame.Bytes()
}

func TestRoundTrip(t *testing.T) {
	decoder, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()
	for _, size := range []int{0, 1, MaxBlock, MaxBlock + 1, 3*MaxBlock + 5} {
		data := bytes.Repeat([]byte("abc"), size)[:size]
		for name, frame := range map[string][]byte{"Append": Append(nil, data), "Writer": stream(t, data)} {
			if got, err := decoder.DecodeAll(frame, nil); err != nil || !bytes.Equal(got, data) {
				t.Errorf("%s of %d bytes: decoded %d, %v", name, size, len(got), err)
			}
		}
	}
}

func TestLayout(t *testing.T) {
	if got := string(Append(nil, []byte("a"))); got != "\x28\xb5\x2f\xfd\xa0\x01\x00\x00\x00\x09\x00\x00a" {
		t.Errorf("Append: %x", got)
	}
	if got := string(stream(t, []byte("a"))); got != "\x28\xb5\x2f\xfd\x04\x38\x08\x00\x00a\x01\x00\x00\x5b\x6e\x8c\xa9" {
		t.Errorf("Writer: %x", got)
	}
}
