package api

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
)

const (
	// headTimeout limits one request for the leader's offset.
	headTimeout = 5 * time.Second
	// headBackoff is the pause between two such requests. A follower may have applied and
	// sent an event that the leader is just applying, so an unknown offset must be
	// confirmed.
	headBackoff = 250 * time.Millisecond
)

// streamStart is where a stream begins.
type streamStart struct {
	after    uint64
	now      bool   // after the newest event
	oldest   bool   // at the oldest event
	snapshot bool   // with a snapshot
	cluster  string // the id of the cluster that after came from; empty = unknown

	// idBeforeHello keeps the position off hello. Released JavaScript clients, which all send the
	// parameter strict, would pass a hello with an id to their program as an event.
	idBeforeHello bool
}

// parseStart returns the position from Last-Event-ID, or lastEventId for clients that
// cannot set headers, or since. An id that is not a number is ignored: browsers resend
// the last id that any server has sent, and could not recover from an error.
//
// A live stream resumes from an id too, and otherwise starts with a snapshot.
func parseStart(r *http.Request, q query, live bool) (streamStart, error) {
	since, given := q.get("since")
	from := streamStart{snapshot: live, cluster: r.Header.Get("Kiss-Cluster")}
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
			return streamStart{after: id, cluster: from.cluster}, nil
		}
	}
	return from, nil
}

// open waits until the node has applied what the client requires, and moves to the
// events after its position. If the stream must begin with a snapshot, that is left to run.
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
		level.MinOffset = 0 // it is an offset of the other cluster, too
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

// greet sends the header together with hello, if the client requests it. A stream that starts now
// adds its position: without it, a client would reconnect at a later "now". The token's rate does
// not apply, because it could separate the position from the header.
func (s *stream) greet(from streamStart) error {
	var greeting []byte
	var fields []string
	switch {
	case from.now && s.progress && !from.idBeforeHello:
		fields = []string{idField(from.after)}
	case from.now:
		greeting = []byte(idField(from.after) + "\n\n")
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
			return own != from.cluster && !archive.RestoredFrom(own, from.cluster), nil
		}
		if err := s.out.sleep(ctx, headBackoff); err != nil {
			return false, err
		}
	}
}

// await waits for the conditions of level, and keeps the connection alive. If the stream
// reads the stores, it also waits until the node has replayed its log.
func (s *stream) await(ctx context.Context, level node.Read, readsStores bool) error {
	for readsStores || level.Linearizable || level.MinOffset > s.log.Head() {
		level.Wait = max(min(s.out.untilKeepalive(), headTimeout), time.Millisecond)
		wait, cancel := context.WithTimeout(ctx, level.Wait)
		err := s.source.Await(wait, level)
		cancel()
		if err == nil {
			return nil
		}
		if err := s.out.sleep(ctx, headBackoff); err != nil {
			return err
		}
	}
	return nil
}

// locate returns the offset after which the stream starts. If this node has not reached
// after yet, it asks the leader. If the leader has not reached it either, the offset
// belongs to another history, and the stream starts with the oldest event.
func (s *stream) locate(ctx context.Context, after uint64) (from uint64, known bool, err error) {
	for misses := 0; after > s.log.Head(); {
		wait, cancel := context.WithTimeout(ctx, headTimeout)
		head, err := s.source.LeaderHead(wait)
		cancel()
		if err == nil && head < after {
			misses++
		}
		if misses == 2 {
			return s.log.Oldest() - 1, false, nil
		}
		if err := s.out.sleep(ctx, headBackoff); err != nil {
			return 0, false, err
		}
	}
	return after, true, nil
}

// resumeTransaction notes if the client resumes inside a transaction, whose end must then be marked.
func (s *stream) resumeTransaction(ctx context.Context, after uint64) (err error) {
	if s.tx.enabled {
		s.tx.last, err = s.log.TransactionEnd(ctx, after)
	}
	return err
}
