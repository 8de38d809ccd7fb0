package limits

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// secondUser is a background client. It writes one key again and again, and follows these writes in the
// stream.
type secondUser struct {
	t       *testing.T
	node    *harness.Process
	client  *harness.Client
	stop    context.CancelFunc
	putting sync.WaitGroup

	// refused is set when a full node refuses a put, and cleared when the test has freed space.
	refused  atomic.Bool
	streamed atomic.Int64 // how many puts have arrived in the stream, without a gap
	ended    atomic.Bool
	refusals int
	waits    []time.Duration // the latencies of the successful puts
}

const (
	secondKey = "second-user"
	// putPause is the time between two puts.
	putPause = 10 * time.Millisecond
)

func startSecondUser(t *testing.T, p *harness.Process) *secondUser {
	claims := access.Claims{Write: []string{"state/" + secondKey}}
	claims.Subject, claims.ExpiresAt = secondKey, jwt.NewNumericDate(time.Now().AddDate(0, 0, 1))
	u := &secondUser{t: t, node: p, client: harness.NewClient(p.URL)}
	var err error
	if u.client.Key, err = access.Sign(grammar.APIKey, claims); err != nil {
		t.Fatal(err)
	}
	stream, err := u.client.Stream(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	go u.follow(stream)
	var ctx context.Context
	ctx, u.stop = context.WithCancel(t.Context())
	u.putting.Go(func() {
		for ctx.Err() == nil && u.put() {
			time.Sleep(putPause)
		}
	})
	return u
}

// put writes secondKey once. The value is the number of earlier successful puts. put returns false after an
// unexpected error.
func (u *secondUser) put() bool {
	start, wasFull := time.Now(), u.refused.Load()
	_, _, err := u.client.Set(u.t.Context(), secondKey, strconv.Itoa(len(u.waits)))
	var f *harness.Failure
	switch {
	case err == nil:
		u.waits = append(u.waits, time.Since(start))
	case errors.As(err, &f) && f.Status == http.StatusInsufficientStorage && (wasFull || u.dataFillsANode()):
		u.refusals++
		// Set u.refused only if it was clear when this put began. Otherwise the test might have freed space
		// and cleared it in the meantime, and this outdated refusal must not set it again.
		if !wasFull {
			u.refused.Store(true)
		}
	default:
		u.t.Errorf("put %d of the second user: %v", len(u.waits), err)
		return false
	}
	return true
}

// dataFillsANode reports whether keys and vectors take a large part of a node's memory.
func (u *secondUser) dataFillsANode() bool {
	var cluster struct {
		Members []struct {
			Parts map[string]int64 `json:"memory_parts"`
		}
	}
	if _, err := u.node.Do(u.t.Context(), http.MethodGet, "/v1/cluster", nil, &cluster); err != nil {
		return false
	}
	for _, m := range cluster.Members {
		if m.Parts["keys"]+m.Parts["vectors"] > smallMemory/2 {
			return true
		}
	}
	return false
}

// follow counts the events of stream until an event is wrong or missing.
func (u *secondUser) follow(stream *harness.Stream) {
	defer stream.Close()
	for {
		e, err := stream.Next()
		if u.ended.Load() {
			return
		}
		var event struct{ Data struct{ Value string } }
		if err == nil {
			err = json.Unmarshal(e.Data, &event)
		}
		if err != nil || event.Data.Value != fmt.Sprint(u.streamed.Load()) {
			u.t.Errorf("the second user's stream has %q, %v instead of put %d", e.Raw, err, u.streamed.Load())
			return
		}
		u.streamed.Add(1)
	}
}

// finish ends the puts, waits for their events, and logs how long they took.
func (u *secondUser) finish() {
	u.stop()
	u.putting.Wait()
	defer u.ended.Store(true)
	if waits := slices.Sorted(slices.Values(u.waits)); len(waits) > 0 {
		u.t.Logf("%d puts waited: median %s, 99th percentile %s, longest %s; %d were refused by full nodes",
			len(waits), waits[len(waits)/2], waits[len(waits)*99/100], waits[len(waits)-1], u.refusals)
	}
	clienttest.WaitFor(u.t, "the events of all puts", func() error {
		if int(u.streamed.Load()) < len(u.waits) && !u.t.Failed() {
			return harness.ErrNotYet
		}
		return nil
	})
}
