package clients_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
)

// userToken returns the token with the given id for one of three users: Ann, Ann in another team, and Bob.
func userToken(t *testing.T, user, id int) string {
	return signToken(t, fmt.Sprintf(`{"sub":%q,"jti":"%d","write":["*"],"sql":{"params":{"_user":%d},"statements":{
		"add":"INSERT INTO notes VALUES (:_user, :meant, :round)","me":"SELECT :_user AS user"}}}`,
		[]string{"ann", "ann", "bob"}[user], id, user))
}

// isBackground reports whether a client sends r by itself, and not for a call.
func isBackground(r *http.Request) bool {
	return slices.Contains([]string{"/v1/cluster", "/v1/health", "/livez", "/readyz"}, r.URL.Path)
}

func bearerOf(r *http.Request) string {
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}

// A userSwitcher changes the token in a driver's file, and refuses or loses requests, at random.
type userSwitcher struct {
	t    *testing.T
	file string

	mu      sync.Mutex
	random  *rand.Rand
	caller  int            // the user who has begun the current call
	users   map[string]int // the user of each token
	revoked map[string]bool
}

// begin signs a random user in for the next call, and returns that user.
func (u *userSwitcher) begin() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.caller = u.random.IntN(3)
	u.signIn(u.caller)
	return u.caller
}

func (u *userSwitcher) signIn(user int) {
	token := userToken(u.t, user, len(u.users))
	u.users[token] = user
	must(u.t, os.WriteFile(u.file+".new", []byte(token), 0o600))
	must(u.t, os.Rename(u.file+".new", u.file))
}

func (u *userSwitcher) intercept(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
	if isBackground(r) {
		gateway.ServeHTTP(w, r)
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	token := bearerOf(r)
	if user, ok := u.users[token]; !ok || user != u.caller {
		u.t.Errorf("user %d's %s %s has a token of user %d", u.caller, r.Method, r.URL.Path, user)
	}
	u.signIn([]int{u.caller, u.random.IntN(3)}[u.random.IntN(2)])
	switch fault := u.random.IntN(6); {
	case fault == 0 || u.revoked[token]:
		u.revoked[token] = true
		r.Header.Set("Authorization", "Bearer revoked")
		gateway.ServeHTTP(w, r)
	case fault == 1:
		w.Header().Set("Kiss-Node", "n1")
		http.Error(w, `{"error":"rate_limited","message":"wait","retryable":true}`, http.StatusTooManyRequests)
	case fault == 2:
		gateway.ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusBadGateway)
	default:
		gateway.ServeHTTP(w, r)
	}
}

// TestCallKeepsItsUser changes the user of the token function at random moments of retries and refusals. No request
// may carry another user's token, and each note must be stored as its call has reported.
func TestCallKeepsItsUser(t *testing.T) {
	t.Parallel()
	for _, d := range sampledDrivers() {
		for seed := range seedCount() {
			t.Run(fmt.Sprint(d.name, "/", seed), func(t *testing.T) {
				t.Parallel()
				switchUsers(t, d, seed)
			})
		}
	}
}

func switchUsers(t *testing.T, d driver, seed uint64) {
	s := &suite{t: t, nodes: startGateways(t, 1), saved: object{}}
	s.start(d)
	node := s.nodes.cluster.Leader().URL
	admin := open(t, client.Config{APIKey: casesKey}, node).At(node)
	_, err := admin.Exec(t.Context(), "CREATE TABLE notes(user, meant, round)")
	must(t, err)
	must(t, admin.Vectors("points").Create(t.Context(), 1, client.Dot))
	for _, id := range []string{"a", "b", "c"} {
		must(t, errorOf(admin.Put(t.Context(), "n:"+id, 0)))
		must(t, errorOf(admin.Documents("counters").Put(t.Context(), id, object{"n": 0})))
	}
	u := &userSwitcher{
		t: t, file: filepath.Join(t.TempDir(), "token"), random: rand.New(rand.NewPCG(seed, 0)),
		users: map[string]int{}, revoked: map[string]bool{},
	}
	u.begin()
	must(t, s.call(&step{Call: "open", Args: object{"token_file": u.file, "page_size": 2}}))
	s.nodes.locked(func() { s.nodes.intercept = u.intercept })

	for round := range 32 {
		params := object{"meant": u.begin(), "round": round}
		outcome := s.outcome(step{Call: "exec", Args: object{"sql": "CALL add", "params": params}})
		notes, err := admin.Query(t.Context(), "SELECT user = meant AS own FROM notes WHERE round = ?", round)
		must(t, err)
		switch got := fmt.Sprintf("%s %s", outcome, notes.Rows); got {
		case `done [{"own":1}]`, `unknown [{"own":1}]`, `refused []`:
		default:
			t.Errorf("round %d has the outcome and notes %s", round, got)
		}

		u.begin()
		for _, call := range otherCalls(round) {
			if s.outcome(call) != "done" {
				break
			}
		}
	}
}

// otherCalls returns calls that all belong to the user who begins the first call. Most take several requests.
func otherCalls(round int) []step {
	const hour = 3_600_000
	name := fmt.Sprint("round", round)
	var points []any
	for id := range 300 {
		points = append(points, object{"id": fmt.Sprint(id), "vector": []any{1}})
	}
	all := [][]step{
		{{Call: "add", Args: object{"key": "n:a", "by": 1}}},
		{{Call: "doc.add", Args: object{"collection": "counters", "id": "a", "by": 1}}},
		{{Call: "list", Args: object{"prefix": "n:"}}},
		{{Call: "doc.find", Args: object{"collection": "counters"}}},
		{{Call: "vector.upsert_batch", Args: object{"collection": "points", "items": points}}},
		{{Call: "vector.create", Args: object{"collection": "points", "dim": 1, "metric": "dot", "exist_ok": true}}},
		{{Call: "lock", Args: object{"name": name, "ttl_ms": hour}}, {Call: "unlock", Args: object{"name": name}}},
		{{Call: "put", Args: object{"key": name, "value": 1}}},
	}
	return all[round%len(all)]
}

// outcome makes a call, and returns "done", "unknown" or "refused". Any other error fails the test.
func (s *suite) outcome(call step) string {
	switch s.errorCode(call) {
	case "":
		return "done"
	case "unknown_outcome":
		return "unknown"
	case "unauthorized":
	default:
		s.t.Errorf("%s returns %v", call.Call, s.saved["replies"])
	}
	return "refused"
}

// errorCode makes a call, and returns the code of its error, if any. An unknown outcome hides the code of its cause.
func (s *suite) errorCode(call step) string {
	calls := []any{object{"call": call.Call, "args": call.Args}}
	must(s.t, s.call(&step{Call: "sequence", Args: object{"calls": calls}, Save: "replies"}))
	reply := s.saved["replies"].([]any)[0].(object)
	if reply["unknown"] == true {
		return "unknown_outcome"
	}
	code, _ := reply["error"].(string)
	return code
}
