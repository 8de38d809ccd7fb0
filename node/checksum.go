package node

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Checksum makes every node hash its state at the same index of the log, and returns
// the hash of this node. At equal indexes the hashes must be equal.
func (n *Node) Checksum(ctx context.Context) (fsm.Checksum, error) {
	request := record.Checksum{Version: record.ChecksumStoredColumns}
	res, err := n.replicate(ctx, request.Append(nil))
	if err != nil {
		return fsm.Checksum{}, err
	}
	sum, err := n.fsm.WaitChecksum(ctx, res.Index)
	if err != nil {
		return fsm.Checksum{}, fault.From(err)
	}
	return sum, nil
}

// Checksums returns this node's newest checksums, oldest first.
func (n *Node) Checksums() []fsm.Checksum { return n.fsm.Checksums() }
