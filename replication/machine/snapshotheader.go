package machine

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

const (
	snapshotMagic   = "KSNP"
	snapshotVersion = 2
	snapshotHeadLen = 4 + 1 + 16 + 8 + 8 + 4
)

// snapshotHeader precedes the state machine's own bytes, because
// raft passes neither index nor term to Restore.
//
// Layout: "KSNP", version byte, cluster id, index, term, length of the
// sessions (all big endian), then the sessions.
type snapshotHeader struct {
	cluster  peer.ClusterID
	at       session.Position
	sessions []session.State
}

func (h snapshotHeader) write(w io.Writer) error {
	sessions := session.EncodeTable(h.sessions)
	b := append(make([]byte, 0, snapshotHeadLen), snapshotMagic...)
	b = append(b, snapshotVersion)
	b = append(b, h.cluster[:]...)
	b = binary.BigEndian.AppendUint64(b, h.at.Index)
	b = binary.BigEndian.AppendUint64(b, h.at.Term)
	b = binary.BigEndian.AppendUint32(b, uint32(len(sessions)))
	if _, err := w.Write(b); err != nil {
		return err
	}
	_, err := w.Write(sessions)
	return err
}

func readSnapshotHeader(r io.Reader) (snapshotHeader, error) {
	var h snapshotHeader
	b := make([]byte, snapshotHeadLen)
	if _, err := io.ReadFull(r, b); err != nil {
		return h, fmt.Errorf("snapshot header: %w", err)
	}
	if string(b[:4]) != snapshotMagic || b[4] != snapshotVersion {
		return h, fmt.Errorf("not a snapshot of this program: % x", b[:5])
	}
	copy(h.cluster[:], b[5:21])
	h.at.Index = binary.BigEndian.Uint64(b[21:])
	h.at.Term = binary.BigEndian.Uint64(b[29:])
	size := binary.BigEndian.Uint32(b[37:])
	if size > session.MaxTableBytes {
		return h, fmt.Errorf("snapshot header: %d bytes of sessions", size)
	}
	b = make([]byte, size)
	_, err := io.ReadFull(r, b)
	if err == nil {
		h.sessions, err = session.DecodeTable(b)
	}
	if err != nil {
		return h, fmt.Errorf("snapshot header: %w", err)
	}
	return h, nil
}

// SkipHeader consumes the header of a snapshot, so that content is positioned at the state machine's data.
func SkipHeader(content io.Reader) error {
	_, err := readSnapshotHeader(content)
	return err
}
