package consensus

import (
	"log/slog"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"github.com/hashicorp/raft"
)

// largeMessage returns a message whose entries are empty, short, as long as a piece, and large.
func largeMessage() *raft.AppendEntriesRequest {
	args := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n1")},
		Term:      2, PrevLogEntry: 10, PrevLogTerm: 1, LeaderCommitIndex: 10,
	}
	for i, size := range []int{0, 1, pieceBytes, 4*largeEntry + 1, pieceBytes + 1} {
		entry := &raft.Log{Index: uint64(11 + i), Term: 2, Type: raft.LogNoop}
		if size > 0 {
			entry.Type, entry.Data = raft.LogCommand, make([]byte, size)
			_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(entry.Data)
		}
		args.Entries = append(args.Entries, entry)
	}
	return args
}

// TestPieces checks that a large entry arrives whole, both at a member that joins pieces and at a member that does not.
func TestPieces(t *testing.T) {
	for name, joins := range map[string]bool{"this release": true, "an earlier release": false} {
		t.Run(name, func(t *testing.T) {
			from, to := unfilteredPair(t, true)
			messages := to.NetworkTransport.Consumer()
			if joins {
				go to.filterIncoming()
				messages = to.Consumer()
			}
			received := make(chan *raft.AppendEntriesRequest, 1)
			go func() {
				rpc := <-messages
				if !joins {
					rpc.Respond(nil, askRaft(t, rpc.Command))
					rpc = <-messages
				}
				received <- rpc.Command.(*raft.AppendEntriesRequest)
				rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
			}()
			args := largeMessage()
			var resp raft.AppendEntriesResponse
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			err := from.sendEntries("n2", to.LocalAddr(), args, &resp)
			runtime.ReadMemStats(&after)
			if err != nil || !resp.Success {
				t.Fatalf("%+v, %v", resp, err)
			}
			if !reflect.DeepEqual(<-received, largeMessage()) || !reflect.DeepEqual(args, largeMessage()) {
				t.Error("the message has changed")
			}
			if allocated := after.TotalAlloc - before.TotalAlloc; joins && allocated > 3*4*largeEntry {
				t.Errorf("the transfer has allocated %d MiB", allocated>>20)
			}
		})
	}
}

// askRaft returns the error with which an unmodified raft answers an AppendEntries message.
func askRaft(t *testing.T, command any) error {
	cfg := raft.DefaultConfig()
	cfg.LocalID, cfg.Logger = "n2", NewLogger(slog.New(slog.DiscardHandler), "raft")
	store := raft.NewInmemStore()
	address, own := raft.NewInmemTransport("")
	r, err := raft.NewRaft(cfg, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), own)
	if err != nil {
		t.Error(err)
		return err
	}
	defer r.Shutdown()
	_, sender := raft.NewInmemTransport("")
	sender.Connect(address, own)
	return sender.AppendEntries("n2", address, command.(*raft.AppendEntriesRequest), &raft.AppendEntriesResponse{})
}
