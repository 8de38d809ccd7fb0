package consensus

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// transportPair returns two transports that are connected over TCP. The test itself must answer the
// messages that the second transport receives.
func transportPair(t *testing.T, confirmed bool) (from, to *transport) {
	t.Helper()
	from, to = unfilteredPair(t, confirmed)
	go from.filterIncoming()
	go to.filterIncoming()
	return from, to
}

// unfilteredPair is like transportPair, but the messages stay in the consumers of raft's own transports.
func unfilteredPair(t *testing.T, confirmed bool) (from, to *transport) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	open := func(id string) *transport {
		p, err := peer.Open(peer.Config{
			Bind:            "127.0.0.1:0",
			Logger:          slog.New(slog.DiscardHandler),
			Self:            func() peer.Preface { return peer.Preface{Node: id} },
			Admit:           func(peer.Preface) peer.Status { return peer.StatusOK },
			NodeAt:          func(string) string { return "" },
			ConnectionEnded: func(string) {},
		})
		if err != nil {
			t.Fatal(err)
		}
		p.Serve()
		inner := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: p.StreamLayer(), MaxPool: 2, Timeout: 5 * time.Second,
			Logger: NewLogger(slog.New(slog.DiscardHandler), "raft"),
		})
		tr := &transport{
			NetworkTransport: inner, ctx: ctx, port: p, addresses: &addresses{}, consumer: make(chan raft.RPC),
			snapshotTurn: make(chan struct{}, 1), installs: make(chan chan struct{}),
			stall: installStall, followers: newFollowers(slog.New(slog.DiscardHandler)),
			confirmed:      func() bool { return confirmed },
			prepareInstall: func(context.Context, peer.Member, int64) error { return nil },
			full:           func() bool { return false },
			term:           func() uint64 { return 1 },
			applied:        func() uint64 { return 0 },
			last:           func() uint64 { return 0 },
			compacted:      func(uint64) bool { return false },
			expect:         func(*raft.InstallSnapshotRequest) {},
			noteBacklog:    func(*raft.AppendEntriesRequest) {},
			endCandidacy:   func() {},
			reinstate:      func() {},
			limitCommit:    func(*raft.AppendEntriesRequest) {},
		}
		t.Cleanup(func() { _, _ = inner.Close(), p.Close() })
		return tr
	}
	return open("n1"), open("n2")
}

// TestHeartbeatsGoThroughTheMainLoop checks that raft's fast path for heartbeats is disabled, since it
// could change the term while a leader is writing entries.
func TestHeartbeatsGoThroughTheMainLoop(t *testing.T) {
	from, to := transportPair(t, true)
	to.SetHeartbeatHandler(func(raft.RPC) { t.Error("a heartbeat took the fast path") })
	go func() {
		rpc := <-to.Consumer()
		rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
	}()
	heartbeat := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n1"), Addr: []byte("x")},
		Term:      1,
	}
	var resp raft.AppendEntriesResponse
	if err := from.AppendEntries("n2", raft.ServerAddress(to.port.Address()), heartbeat, &resp); err != nil || !resp.Success {
		t.Fatalf("resp %+v, err %v", resp, err)
	}
}

// TestConfiguredAddressIsTried checks that the transport falls back to a member's configured address when
// the member has left the address at which it was last reached.
func TestConfiguredAddressIsTried(t *testing.T) {
	t.Parallel()
	from, to := transportPair(t, true)
	from.addresses.seen.Store(raft.ServerID("n2"), raft.ServerAddress(from.port.Address()))
	from.followers.failed("n2", 1, io.EOF)
	n2 := raft.Server{ID: "n2", Address: raft.ServerAddress(to.port.Address())}
	if err := from.waitReachable(n2.ID, n2.Address, 1); err != nil || from.addresses.of(n2) != to.port.Address() {
		t.Errorf("it is reached at %s: %v", from.addresses.of(n2), err)
	}
}

// TestLogIsKeptUntilTheLastEntry covers a member that is catching up after it has received a snapshot. The leader
// must keep the entries that the member lacks until the member has all of them. Even a few entries can exceed the
// log's size limit, and could otherwise be compacted before the member gets them.
func TestLogIsKeptUntilTheLastEntry(t *testing.T) {
	const term, snapshot, newest, limit = 1, 10, 13, 2 << 20
	from, to := transportPair(t, true)
	from.last = func() uint64 { return newest }
	from.followers.beginInstall("n2", term, snapshot)(true)
	for i, want := range []uint64{snapshot + 1, snapshot + 2, math.MaxUint64} {
		go func() {
			rpc := <-to.Consumer()
			rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
		}()
		has := snapshot + uint64(i)
		next := &raft.AppendEntriesRequest{Term: term, PrevLogEntry: has, Entries: []*raft.Log{{Index: has + 1, Term: term, Data: []byte("x")}}}
		if err := from.AppendEntries("n2", raft.ServerAddress(to.port.Address()), next, &raft.AppendEntriesResponse{}); err != nil {
			t.Fatal(err)
		}
		if got := from.followers.needed(2*limit, limit); got != want {
			t.Errorf("the member has entry %d: the log is kept from %d, want %d", has+1, got, want)
		}
	}
}

// TestNoVotesBeforeConfirmation checks that a node whose boot number is not confirmed does not vote,
// request votes, or start an election when asked to.
func TestNoVotesBeforeConfirmation(t *testing.T) {
	from, to := transportPair(t, false)
	addr := raft.ServerAddress(to.port.Address())
	var vote raft.RequestVoteResponse
	if err := from.RequestVote("n2", addr, &raft.RequestVoteRequest{Term: 9}, &vote); err == nil {
		t.Error("an unconfirmed node asked for a vote")
	}
	var pre raft.RequestPreVoteResponse
	if err := from.RequestPreVote("n2", addr, &raft.RequestPreVoteRequest{Term: 9}, &pre); err == nil {
		t.Error("an unconfirmed node asked for a pre-vote")
	}
	if err := from.NetworkTransport.RequestVote("n2", addr, &raft.RequestVoteRequest{Term: 9}, &vote); err == nil {
		t.Error("an unconfirmed node gave a vote")
	}
	var now raft.TimeoutNowResponse
	if err := from.TimeoutNow("n2", addr, &raft.TimeoutNowRequest{}, &now); err == nil {
		t.Error("an unconfirmed node stood for election")
	}
}

// TestVoteAfterRestart checks that a dead connection in the pool does not cost an election.
func TestVoteAfterRestart(t *testing.T) {
	from, to := transportPair(t, true)
	for range 2 {
		go func() {
			rpc := <-to.Consumer()
			rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
		}()
		var vote raft.RequestVoteResponse
		if err := from.RequestVote("n2", to.LocalAddr(), &raft.RequestVoteRequest{Term: 9}, &vote); err != nil || !vote.Granted {
			t.Fatalf("%+v, %v", vote, err)
		}
		to.port.Disconnect("n1")
	}
}

// TestStalledInstallIsCutOff checks that a leader that stops in the middle of sending a snapshot does not
// block the follower's main loop.
func TestStalledInstallIsCutOff(t *testing.T) {
	from, to := transportPair(t, true)
	to.stall = 50 * time.Millisecond
	ended := make(chan error, 1)
	go func() {
		rpc := <-to.Consumer()
		rpc.Respond(&raft.AppendEntriesResponse{LastLog: 1}, nil) // Answer that the log is not empty.
		rpc = <-to.Consumer()
		rpc.Respond(&raft.AppendEntriesResponse{}, nil) // Answer that the log lacks the snapshot's last entry.
		rpc = <-to.Consumer()
		_, err := io.Copy(io.Discard, rpc.Reader)
		ended <- err
		rpc.Respond(&raft.InstallSnapshotResponse{}, err)
	}()
	r, w := io.Pipe()
	defer w.Close()
	go func() { _, _ = w.Write([]byte("the first bytes, and no more")) }()
	go func() {
		var resp raft.InstallSnapshotResponse
		req := &raft.InstallSnapshotRequest{RPCHeader: raft.RPCHeader{ID: []byte("n1")}, LastLogIndex: 9, Size: 1 << 20}
		_ = from.InstallSnapshot("n2", raft.ServerAddress(to.port.Address()), req, &resp, r)
	}()
	select {
	case err := <-ended:
		if err == nil {
			t.Fatal("a stalled snapshot ended as if it were whole")
		}
	case <-time.After(time.Minute):
		t.Fatal("a stalled snapshot still holds the main loop")
	}
}

// TestEmptyMemberGetsCurrentSnapshot checks that the snapshot which raft has chosen is withheld from a member
// without data, and that the leader takes a current snapshot instead.
func TestEmptyMemberGetsCurrentSnapshot(t *testing.T) {
	from, to := transportPair(t, true)
	var preparedFor raft.ServerID
	from.prepareSnapshot = func(id raft.ServerID) { preparedFor = id }
	go func() {
		rpc := <-to.Consumer()
		rpc.Respond(&raft.AppendEntriesResponse{Term: 1, LastLog: 0}, nil)
	}()
	req := &raft.InstallSnapshotRequest{RPCHeader: raft.RPCHeader{ID: []byte("n1")}, Term: 1, LastLogIndex: 9}
	err := from.InstallSnapshot("n2", raft.ServerAddress(to.port.Address()), req, &raft.InstallSnapshotResponse{}, nil)
	if !errors.Is(err, errSuperseded) {
		t.Errorf("InstallSnapshot returned %v, want %v", err, errSuperseded)
	}
	if preparedFor != "n2" {
		t.Errorf("a snapshot was prepared for %q, want n2", preparedFor)
	}
}

// TestVoteNamesTheNode checks that a stored vote distinguishes two nodes that have used the same address
// one after the other.
func TestVoteNamesTheNode(t *testing.T) {
	var tr transport
	a, b := tr.EncodePeer("n1", "host:1"), tr.EncodePeer("n2", "host:1")
	if string(a) == string(b) {
		t.Errorf("both are %q", a)
	}
	for _, peer := range [][]byte{a, b, []byte("host:1")} {
		if got := tr.DecodePeer(peer); got != raft.ServerAddress("host:1") {
			t.Errorf("%q is at %q", peer, got)
		}
	}
}

func TestMessagesAreLimitedInBytes(t *testing.T) {
	entry := func(size int) *raft.Log { return &raft.Log{Data: make([]byte, size)} }
	for _, c := range []struct {
		name  string
		sizes []int
		want  int
	}{
		{"none", nil, 0},
		{"small", []int{10, 10, 10}, 3},
		{"one too large stays", []int{maxMessageBytes + 1}, 1},
		{"large first", []int{maxMessageBytes + 1, 1}, 1},
		{"cut in the middle", []int{maxMessageBytes / 2, maxMessageBytes / 2, 1, 1}, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			var args raft.AppendEntriesRequest
			for _, s := range c.sizes {
				args.Entries = append(args.Entries, entry(s))
			}
			if n, _ := fitting(args.Entries, maxMessageBytes); n != c.want {
				t.Fatalf("%d entries, want %d", n, c.want)
			}
		})
	}
}

// TestAnswerAheadCountsForItsEntryOnly checks that the answer to a message from sendAhead never makes raft
// believe that a member has more entries than it was sent.
func TestAnswerAheadCountsForItsEntryOnly(t *testing.T) {
	const term, has = 2, 10
	message := func(term, previous uint64, entries int) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{Term: term, PrevLogEntry: previous, Entries: make([]*raft.Log, entries)}
	}
	sent := func() *followers {
		f := newFollowers(slog.New(slog.DiscardHandler))
		f.answered("n2", term, has, has, has)
		if f.beginAhead("n2", message(term, has+1, 1)) != nil || f.beginAhead("n2", message(term+1, has, 1)) != nil {
			t.Error("an entry is sent to a member that may lack the one before")
		}
		m := f.beginAhead("n2", message(term, has, 1))
		m.resp.Success = true
		close(m.done)
		return f
	}

	three, resp := message(term, has, 3), &raft.AppendEntriesResponse{}
	if err := (&transport{followers: sent()}).exchange("n2", "", three, resp); err != nil {
		t.Fatal(err)
	}
	if len(three.Entries) != 1 || !resp.Success {
		t.Errorf("the answer %+v counts for %d entries", resp, len(three.Entries))
	}
	for name, other := range map[string]*raft.AppendEntriesRequest{
		"another term": message(term+1, has, 1), "earlier entries": message(term, has-1, 2),
	} {
		if f := sent(); f.takeAhead("n2", other) != nil || f.takeAhead("n2", message(term, has, 1)) != nil {
			t.Errorf("the answer counts for a message with %s, or after it", name)
		}
	}
	if f := sent(); f.takeAhead("n2", message(term, has, 0)) != nil || f.takeAhead("n2", message(term, has, 1)) == nil {
		t.Error("a message without entries uses up the answer, so the entry is sent twice")
	}
	f := sent()
	f.failed("n2", term, io.EOF)
	if f.takeAhead("n2", message(term, has, 1)) != nil {
		t.Error("the answer counts after the member has failed")
	}
}
