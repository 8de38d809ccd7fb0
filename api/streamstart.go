package api

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
)

const (
	// headTimeout is the timeout for asking the leader for its newest offset.
	headTimeout = 5 * time.Second
	// headBackoff is the pause between two requests for the leader's newest offset. A client can briefly be
	// ahead of the leader, because a follower may send it an event that the leader is still applying. The
	// leader is therefore asked twice before the client's offset is considered unknown.
	headBackoff = 250 * time.Millisecond
)

// streamStart describes where an event stream begins.
type streamStart struct {
	after    uint64
	now      bool // whether to start after the newest event
	oldest   bool // whether to start at the oldest retained event
	snapshot bool // whether to start with a snapshot
	// cluster is the id of the cluster from which the client got its offset, or empty if that is unknown.
	cluster string

	// idBeforeHello makes the stream send its starting offset in a separate message, instead of as the id
	// of the "hello" event. This is a workaround for existing releases of the JavaScript client, which
	// would mistake a "hello" that has an id for a data event. These clients are recognized by the "strict"
	// parameter, which they all send.
	idBeforeHello bool
	// firefox is set for an EventSource in Firefox, which discards an id that comes without data. On another
	// origin, it may also give up on a response that breaks off before the first byte of its body.
	firefox bool
}

// parseStart returns the starting position of a stream. It uses the Last-Event-ID header, or else the
// lastEventId parameter (for clients that cannot set headers), or else the since parameter. An id that is
// not a number is ignored, because browsers resend the last id that any server has sent, and could not
// recover from an error.
//
// A live view also resumes from an id. Without an id, it starts with a snapshot.
func parseStart(r *http.Request, q query, live bool) (streamStart, error) {
	since, given := q.get("since")
	from := streamStart{snapshot: live, cluster: r.Header.Get("Kiss-Cluster")}
	from.firefox = isEventSource(r) && strings.Contains(r.UserAgent(), " Gecko/")
	switch {
	case live && given:
		return streamStart{}, fault.New(fault.InvalidArgument,
			"since cannot be combined with snapshot=1: the stream starts with all current data")
	case since == "now":
		from.now = true
		_, from.idBeforeHello = q.get("strict")
	case since == "oldest":
		from.oldest = true
	case given:
		after, err := parseUint("since", since)
		if err != nil {
			return streamStart{}, fault.New(fault.InvalidArgument,
				"since must be an offset, now or oldest, not %q", wire.Clip(since))
		}
		from.after = after
	}
	inQuery, _ := q.get("lastEventId")
	for _, last := range []string{r.Header.Get("Last-Event-ID"), inQuery} {
		if id, err := strconv.ParseUint(last, 10, 64); err == nil {
			return streamStart{after: id, cluster: from.cluster, firefox: from.firefox}, nil
		}
	}
	return from, nil
}

// isEventSource reports whether r comes from an EventSource, which gives up after any status but 200.
func isEventSource(r *http.Request) bool { return r.Header.Get("Accept") == "text/event-stream" }

// awaitNow waits until the node's newest event is a valid start for since=now: the node must satisfy level, and
// must have applied again what it had applied before it restarted. The caller sends the response header only
// afterwards, because clients resume from the offset in that header.
func (s *stream) awaitNow(ctx context.Context, from streamStart, level node.Read) error {
	wait, cancel := context.WithTimeout(ctx, cmp.Or(level.Wait, defaultWait))
	defer cancel()
	if s.isForeignOffset(wait, from, level.MinOffset) {
		level.MinOffset = 0
	}
	return s.source.Await(wait, level)
}

// isForeignOffset reports whether the minimum offset of a stream with since=now comes from another cluster.
//
// The client libraries do not name their cluster, and only learn from the "hello" event that it has changed. For
// streams with that event, an offset therefore also counts as foreign if the leader has not reached it.
func (s *stream) isForeignOffset(ctx context.Context, from streamStart, offset uint64) bool {
	if own := s.source.ClusterID(); own != "" && from.isFromOtherCluster(own) {
		return true
	}
	if !s.progress || offset <= s.log.Head() {
		return false
	}
	head, err := s.source.LeaderHead(ctx)
	return err == nil && head < offset
}

// isFromOtherCluster reports whether the client has named a cluster that is neither the cluster with the id own, nor
// the cluster from which that cluster was restored.
func (from streamStart) isFromOtherCluster(own string) bool {
	return from.cluster != "" && from.cluster != own && !archive.RestoredFrom(own, from.cluster)
}

// open waits until the node satisfies the consistency level, and then moves the stream to the given
// starting position. If the stream must begin with a snapshot, open leaves s.positioned false, which makes
// s.run send the snapshot.
func (s *stream) open(ctx context.Context, from streamStart, level node.Read) error {
	wait, cancel := context.WithTimeout(ctx, level.Wait)
	defer cancel()
	if err := s.greet(from); err != nil {
		return err
	}
	unrelated, err := s.isUnrelated(wait, from)
	if err != nil {
		return err
	}
	if unrelated {
		// The client's position comes from an unrelated cluster, and so does its minimum offset. Do not
		// wait for that offset.
		level.MinOffset = 0
		from.snapshot, from.oldest = s.live, !s.live
	}
	if err := s.await(wait, level, from.snapshot || s.window != nil); err != nil || from.snapshot {
		return err
	}
	if from.oldest {
		from.after = s.log.Oldest() - 1
	}
	after, known, err := s.locate(wait, from.after)
	if err != nil || !known && s.live || s.window != nil {
		return err
	}
	if unrelated || !known {
		gap := event.Gap{From: 1, To: after, OtherCluster: unrelated}
		s.gaps.Inc()
		if err := s.out.flush(gap.SSE()); err != nil {
			return err
		}
	}
	if err := s.resumeTransaction(ctx, after); err != nil {
		return err
	}
	s.catchingUp, s.target = s.progress, s.log.Head()
	s.seek(after)
	return s.reportCaughtUp()
}

// greet sends the response header, and the "hello" event if the client has asked for it. With since=now it
// also sends the starting offset as an event id; otherwise a client that reconnects would start at a later
// "now" and miss events. greet bypasses the token's rate limit, so that the id always arrives together with
// the header.
func (s *stream) greet(from streamStart) error {
	var greeting []byte
	var fields []string
	switch {
	case from.now && s.progress && !from.idBeforeHello:
		fields = []string{idField(from.after)}
	case from.now && from.firefox:
		greeting = appendEvent(nil, "start", offsetData{from.after}, idField(from.after))
	case from.now:
		greeting = []byte(idField(from.after) + "\n\n")
	case from.firefox:
		greeting = []byte(": open\n\n")
	}
	if s.progress {
		hello := helloData{s.source.ClusterID(), s.source.ID(), s.log.Head(), s.log.Oldest()}
		greeting = appendEvent(greeting, "hello", hello, fields...)
	}
	if err := s.out.writeNow(greeting); err != nil {
		return err
	}
	return s.out.flush(nil)
}

// isUnrelated reports whether the client's position comes from neither this cluster nor the cluster
// that it was restored from. It waits until the node belongs to a cluster.
func (s *stream) isUnrelated(ctx context.Context, from streamStart) (bool, error) {
	if from.cluster == "" || from.now || from.oldest || from.snapshot {
		return false, nil
	}
	for {
		if own := s.source.ClusterID(); own != "" {
			return from.isFromOtherCluster(own), nil
		}
		if err := s.backOff(ctx); err != nil {
			return false, err
		}
	}
}

// await waits until the node satisfies level, and sends keepalives meanwhile. If readsStores is true, it
// also waits until the node has replayed its log.
func (s *stream) await(ctx context.Context, level node.Read, readsStores bool) error {
	for readsStores || level.Linearizable || level.MinOffset > s.log.Head() {
		level.Wait = max(min(s.out.untilKeepalive(), headTimeout), time.Millisecond)
		wait, cancel := s.withStaleCheck(ctx, level.Wait)
		err := s.source.Await(wait, level)
		cancel()
		if err == nil {
			return nil
		}
		if err := s.backOff(ctx); err != nil {
			return err
		}
	}
	return nil
}

// locate checks the offset that the client wants to resume after, and returns the offset to use. If this
// node has not reached the client's offset yet, it asks the leader. If the leader has not reached it
// either, this cluster has never had that offset: the second result is false, and the stream starts with
// the oldest event.
func (s *stream) locate(ctx context.Context, after uint64) (from uint64, known bool, err error) {
	for misses := 0; after > s.log.Head(); {
		wait, cancel := s.withStaleCheck(ctx, headTimeout)
		head, err := s.source.LeaderHead(wait)
		cancel()
		if err == nil && head < after {
			misses++
		}
		if misses == 2 {
			return s.log.Oldest() - 1, false, nil
		}
		if err := s.backOff(ctx); err != nil {
			return 0, false, err
		}
	}
	return after, true, nil
}

// resumeTransaction checks whether the client resumes in the middle of a transaction. If so, it records the
// transaction's last offset, so that the stream can mark the end of the transaction.
func (s *stream) resumeTransaction(ctx context.Context, after uint64) (err error) {
	if s.tx.enabled {
		s.tx.last, err = s.log.TransactionEnd(ctx, after, s.out.pacer)
	}
	return err
}
