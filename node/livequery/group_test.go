package livequery

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// TestUsersStopSharingWhenTheTextBecomesPersonal covers the run in which a text changes. The first user leaves that
// run in a group to which the second user still belongs.
func TestUsersStopSharingWhenTheTextBecomesPersonal(t *testing.T) {
	// In simulated time, a busy machine cannot make the shared results expire.
	synctest.Test(t, testUsersStopSharing)
}

func testUsersStopSharing(t *testing.T) {
	store, hub := openStore(t), NewHub(sqlite.MaxLiveBytes, DefaultAuditInterval)
	common := record.SQLStatement{SQL: []byte("SELECT 0")}
	personal := false
	follow := func(user int) directRunner {
		call := &Call{Lookup: common, Bind: func(*record.SQLResult, error) (record.SQLStatement, error) {
			if personal {
				return record.SQLStatement{SQL: fmt.Append(nil, "SELECT ", user)}, nil
			}
			return common, nil
		}}
		r := directRunner{t, store, hub.Open([]Statement{{SQLStatement: common, Call: call}}, firstInteger)}
		t.Cleanup(r.query.Close)
		return r
	}
	users := []directRunner{follow(1), follow(2)}
	for _, user := range users {
		if _, err := user.query.First(t.Context(), 0, 0, user); err != nil {
			t.Fatal(err)
		}
	}
	if users[0].query.state != users[1].query.state {
		t.Fatal("the users do not share the run of the common text")
	}

	personal = true
	// Without the lookup in their shared state, both users read the text again, as they do after a write to the set.
	users[0].query.state.lookups[0] = nil
	time.Sleep(runInterval)
	for i, user := range users {
		run, err := user.query.Next(t.Context(), user)
		if got, want := fmt.Sprintf("%s", run.Results), fmt.Sprint([]int{i + 1}); err != nil || got != want {
			t.Errorf("user %d has the results %s and the error %v, want %s", i+1, got, err, want)
		}
	}
}

// directRunner is a Runner that never waits.
type directRunner struct {
	t     *testing.T
	store *sqlite.Store
	query *Query
}

func (r directRunner) Run(context.Context) (Run, error) {
	return executeAt(r.t, r.store, r.query, 0), nil
}

func (directRunner) Pace(context.Context, int) error { return nil }
