package consensus

import (
	"bytes"
	"slices"

	"github.com/hashicorp/raft"
)

// Raft's decoder enlarges the buffer of an entry in steps of 256 KiB, and copies it each time. An entry of 32 MiB thus
// makes a follower allocate 2 GiB. A large entry therefore travels in pieces, which are entries with the same index.
//
// A message with pieces has a protocol version that raft refuses, so a member that does not join the pieces can never
// store them. An empty message with that version asks whether the member joins them.

const (
	pieceBytes = 256 << 10
	// largeEntry is the size above which an entry is worth the round trip of the question.
	largeEntry = 4 << 20
	// piecesVersion is added to the protocol version of a message.
	piecesVersion = 1000
)

// sendEntries is like NetworkTransport.AppendEntries, but sends large entries in pieces if the member accepts that.
func (t *transport) sendEntries(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if !slices.ContainsFunc(args.Entries, func(l *raft.Log) bool { return len(l.Data) > largeEntry }) {
		return t.NetworkTransport.AppendEntries(id, target, args, resp)
	}
	question := splitEntries(raft.AppendEntriesRequest{RPCHeader: args.RPCHeader})
	switch err := t.NetworkTransport.AppendEntries(id, target, question, &raft.AppendEntriesResponse{}); {
	case err == nil:
		args = splitEntries(*args)
	case err.Error() != raft.ErrUnsupportedProtocol.Error():
		return err
	}
	return t.NetworkTransport.AppendEntries(id, target, args, resp)
}

// splitEntries returns a message with the pieces of the entries in args. The pieces share the data of the entries.
func splitEntries(args raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	var pieces []*raft.Log
	for _, entry := range args.Entries {
		first := *entry
		first.Data = entry.Data[:min(len(entry.Data), pieceBytes)]
		pieces = append(pieces, &first)
		for data := range slices.Chunk(entry.Data[len(first.Data):], pieceBytes) {
			pieces = append(pieces, &raft.Log{Index: entry.Index, Term: entry.Term, Data: data})
		}
	}
	args.Entries = pieces
	args.ProtocolVersion += piecesVersion
	return &args
}

func hasPieces(args *raft.AppendEntriesRequest) bool { return args.ProtocolVersion >= piecesVersion }

// joinEntries is the inverse of splitEntries.
func joinEntries(args *raft.AppendEntriesRequest) {
	var entries []*raft.Log
	for rest := args.Entries; len(rest) > 0; {
		entry := rest[0]
		var data [][]byte
		for len(rest) > 0 && rest[0].Index == entry.Index {
			data, rest = append(data, rest[0].Data), rest[1:]
		}
		if len(data) > 1 {
			entry.Data = bytes.Join(data, nil)
		}
		entries = append(entries, entry)
	}
	args.Entries = entries
	args.ProtocolVersion -= piecesVersion
}
