package cluster

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

const rulesKey = "a key of thirty-two bytes, or more"

// These are the templates from which TestRulesAgainstTwins builds its requests. ruledItemRequests address a
// single item, and ruledCollectionRequests address a whole collection. The test replaces three placeholders:
//
//   - "C" becomes the name of a collection.
//   - "ID" becomes the id of an item.
//   - "DOC" becomes a JSON document whose "owner" field names the user who sends the request.
var (
	ruledItemRequests = []string{
		`PUT /v1/doc/C/ID DOC`, `PUT /v1/doc/C/ID DOC`, `PUT /v1/doc/C/ID?if_revision=2 DOC`, `PUT /v1/state/doc:C:ID {"value":DOC}`,
		`GET /v1/doc/C/ID`, `GET /v1/state/doc:C:ID`, `PATCH /v1/doc/C/ID DOC`, `PATCH /v1/doc/C/ID?if_revision=99 {}`,
		`DELETE /v1/doc/C/ID`, `DELETE /v1/state/doc:C:ID?if_revision=99`, `POST /v1/state/doc:C:ID/touch {"ttl_ms":3600000}`,
		`POST /v1/doc/C/update {"filter":{"$id":"ID"},"upsert":true,"set":DOC}`,
		`POST /v1/state/batch_put {"atomic":true,"operations":[{"key":"doc:C:ID","value":DOC}]}`,
		`POST /v1/tx {"operations":[{"op":"doc.put","collection":"C","id":"ID","doc":DOC},{"op":"vector.upsert","collection":"C","id":"ID","vector":[1,2],"meta":DOC}]}`,
		`POST /v1/vector/C/upsert {"id":"ID","vector":[2,1],"meta":DOC}`, `POST /v1/vector/C/add {"id":"ID","vector":[3,1],"meta":DOC}`,
		`POST /v1/vector/C/update {"id":"ID","meta_patch":DOC}`, `POST /v1/vector/C/delete {"id":"ID"}`, `GET /v1/vector/C/get?id=ID`,
	}
	ruledCollectionRequests = []string{
		`POST /v1/doc/C/find {"count":true,"sort":["-n"],"limit":3}`, `POST /v1/doc/C/find {"filter":{"$not":{"n":1}},"count":true}`,
		`POST /v1/doc/C/search {"text":"apple pear","facets":["owner","n"],"highlight":true}`, `POST /v1/doc/C/search {"text":"quincy"}`,
		`POST /v1/doc/C/search {"facets":["text"]}`, `GET /v1/state?prefix=doc:C:&limit=4`, `GET /v1/state?prefix=docidx:C:`,
		`GET /v1/state/docidx:C:kind:fruit`, `POST /v1/doc/C/delete {"filter":{"n":0}}`,
		`POST /v1/doc/C/update {"filter":{"kind":"fruit"},"sort":["n"],"limit":2,"add":{"n":1}}`,
		`POST /v1/tx {"operations":[{"op":"doc.update","collection":"C","filter":{"n":2},"unset":["n"]},{"op":"doc.delete_matching","collection":"C","filter":{"n":3}}]}`,
		`POST /v1/vector/C/search {"vector":[1,1],"k":20,"include_meta":true}`, `POST /v1/vector/C/search {"vector":[1,1],"k":3,"text":"apple quincy"}`,
		`POST /v1/vector/C/search_batch {"searches":[{"vector":[1,0],"k":2,"filters":{"n":{"$lt":3}}}]}`, `POST /v1/vector/C/delete_matching {"filters":{"n":0}}`,
	}
)

// ruledUser is a user whose token has access rules, and who shares the collection "shared" with another
// user. For comparison, the test keeps a copy of this user's items in a separate twin collection, which it
// writes with the API key.
type ruledUser struct {
	name, token, word string
	other             *ruledUser

	// lastID holds the id of the last event that the user has received: lastID[true] for the live view, and
	// lastID[false] for the plain stream.
	lastID map[bool]string
	view   map[string]bool // the keys of the user's documents
}

// TestRulesAgainstTwins checks that two users who share a collection get the responses that each would get
// if alone in it. It sends random requests, resumes streams and restarts leaders.
func TestRulesAgainstTwins(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.Options{
		API: func(cfg *api.Config) { cfg.APIKey = rulesKey },
		// Keep few events in memory, so that some streams resume from disk.
		Node: func(cfg *node.Config) { cfg.Events.Ring = 100 },
	})
	for _, m := range c.Running() {
		m.Key = rulesKey
	}
	rng := rand.New(rand.NewPCG(28, 2))
	var offset uint64
	send := func(credential, idempotencyKey, request string) (status int, body string) {
		t.Helper()
		parts := append(strings.SplitN(request, " ", 3), "")
		client := *c.Running()[rng.IntN(3)].Client
		client.Key, client.Header = credential, http.Header{"Kiss-Min-Offset": {fmt.Sprint(offset)}, "Idempotency-Key": {idempotencyKey}}
		var in any
		var out json.RawMessage
		if parts[2] != "" {
			in = json.RawMessage(parts[2])
		}
		at, err := client.Do(c.Context(), parts[0], parts[1], in, &out)
		offset = max(offset, at)
		if f, refused := errors.AsType[*harness.Failure](err); refused {
			return f.Status, f.Error()
		}
		c.Must(err)
		return http.StatusOK, string(out)
	}
	users := []*ruledUser{newRuledUser(t, "ann", "quince"), newRuledUser(t, "bob", "quincy")}
	users[0].other, users[1].other = users[1], users[0]
	for _, collection := range []string{"shared", "twin-ann", "twin-bob"} {
		send(rulesKey, collection, `POST /v1/vector/`+collection+` {"dim":2,"metric":"dot"}`)
	}
	varying := regexp.MustCompile(`"expires_at_ms":\d+|shared|twin-...`)
	seen := map[string]int{}
	for step := range 600 {
		u, key := users[rng.IntN(2)], fmt.Sprint("step", step)
		doc := fmt.Sprintf(`{"owner":%q,"kind":"fruit","n":%d,"text":"%s %s"}`, u.name, rng.IntN(4), []string{"apple", "pear", "apple apple"}[rng.IntN(3)], u.word)
		fill := func(request, collection string, owner *ruledUser) string {
			return strings.NewReplacer("DOC", doc, "ID", fmt.Sprint(owner.name, step%5), "C/", collection+"/", "C:", collection+":", `"C"`, `"`+collection+`"`).Replace(request)
		}
		item := ruledItemRequests[rng.IntN(len(ruledItemRequests))]
		switch n := rng.IntN(20); {
		case step%200 == 150:
			leader := c.Leader()
			leader.Stop()
			c.Leader()
			leader.Restart()
		case n == 0:
			live := rng.IntN(2) == 0
			for _, name := range u.follow(t, c.Running()[rng.IntN(3)], live, offset) {
				seen[name]++
			}
			_, twin := send(rulesKey, key, "GET /v1/state?prefix=doc:twin-"+u.name+":")
			if want := regexp.MustCompile(u.name+`\d`).FindAllString(twin, -1); live && !slices.Equal(slices.Sorted(maps.Keys(u.view)), want) {
				t.Fatalf("step %d: the view of %s has %v, want %v", step, u.name, u.view, want)
			}
		// Send a request for an existing item of the other user.
		case n < 5:
			send(u.other.token, key, fmt.Sprintf(`POST /v1/tx {"operations":[%s]}`, u.other.putBoth("shared", step%5)))
			send(rulesKey, key, fmt.Sprintf(`POST /v1/tx {"operations":[%s]}`, u.other.putBoth("twin-"+u.other.name, step%5)))
			if status, body := send(u.token, key, fill(item, "shared", u.other)); status != http.StatusNotFound || strings.Contains(body, u.other.name) {
				t.Fatalf("step %d: %s gets %d %s for %s", step, u.name, status, body, fill(item, "shared", u.other))
			}
		default:
			if n >= 13 {
				item = ruledCollectionRequests[rng.IntN(len(ruledCollectionRequests))]
			}
			wantStatus, want := send(rulesKey, key, fill(item, "twin-"+u.name, u))
			// The second attempt gets the response stored under the idempotency key.
			for range 1 + step%2 {
				if status, got := send(u.token, key, fill(item, "shared", u)); status != wantStatus || varying.ReplaceAllString(got, "") != varying.ReplaceAllString(want, "") {
					t.Fatalf("step %d: %s gets for %s\n%d %s, want\n%d %s", step, u.name, fill(item, "shared", u), status, got, wantStatus, want)
				}
			}
		}
	}
	// A node keeps the previous values of changed items only for a while. Streams must also work once these
	// values are gone, but the random steps above might not have reached that case. So resume from an early
	// offset repeatedly, until the streams have delivered a gap and a new snapshot.
	testenv.WaitFor(t, func() error {
		for _, live := range []bool{false, true} {
			users[0].lastID[live] = "3"
			for _, name := range users[0].follow(t, c.Running()[0], live, offset) {
				seen[name]++
			}
		}
		if seen["gap"] == 0 || seen["snapshot"] < 3 || seen["state_deleted"] == 0 {
			return fmt.Errorf("the streams had only %v", seen)
		}
		return nil
	})
}

func newRuledUser(t *testing.T, name, word string) *ruledUser {
	claims := access.Claims{RegisteredClaims: jwt.RegisteredClaims{ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour))}}
	for _, resource := range []string{"doc/shared", "vector/shared"} {
		claims.Rules = append(claims.Rules, access.Rule{Resource: resource, Allow: []string{"read", "create", "update", "delete"}, Where: fmt.Appendf(nil, `{"owner":%q}`, name)})
	}
	token, err := access.Sign(rulesKey, claims)
	if err != nil {
		t.Fatal(err)
	}
	return &ruledUser{name: name, token: token, word: word, lastID: map[bool]string{false: "0"}, view: map[string]bool{}}
}

// putBoth returns the operations that write a document and a point of the user.
func (u *ruledUser) putBoth(collection string, n int) string {
	return fmt.Sprintf(`{"op":"doc.put",%[1]s,"doc":%[2]s},{"op":"vector.upsert",%[1]s,"vector":[5,5],"meta":%[2]s}`,
		fmt.Sprintf(`"collection":%q,"id":"%s%d"`, collection, u.name, n), fmt.Sprintf(`{"owner":%q,"n":1,"text":%q}`, u.name, u.word))
}

// follow resumes a stream until it has caught up with offset, and returns the names of its events.
func (u *ruledUser) follow(t *testing.T, m *harness.Member, live bool, offset uint64) (names []string) {
	t.Helper()
	query := map[bool]string{true: "snapshot=1&collection=shared&"}[live]
	url := fmt.Sprintf("%s/v1/stream?%sprogress=1&min_offset=%d&lastEventId=%s&access_token=%s", m.URL, query, offset, cmp.Or(u.lastID[live], "none"), u.token)
	req, _ := http.NewRequestWithContext(harness.RequestContext(t), http.MethodGet, url, nil)
	res, err := m.HTTP.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	for lines := bufio.NewScanner(res.Body); lines.Scan(); {
		field, value, _ := strings.Cut(lines.Text(), ": ")
		if strings.Contains(value, u.other.name) || strings.Contains(value, u.other.word) || strings.Contains(value, "twin") {
			t.Fatalf("%s receives %s", u.name, value)
		}
		var e struct{ Data struct{ ID string } }
		switch {
		case field == "event":
			names = append(names, value)
		case field == "id":
			u.lastID[live] = value
		case field != "data":
		case names[len(names)-1] == "caught_up":
			return names
		case !live || json.Unmarshal([]byte(value), &e) != nil:
		case names[len(names)-1] == "snapshot":
			clear(u.view)
		case names[len(names)-1] == "state_updated":
			u.view[e.Data.ID] = true
		case names[len(names)-1] == "state_deleted":
			delete(u.view, e.Data.ID)
		}
	}
	t.Fatalf("the stream of %s has ended with %s after %v", u.name, res.Status, names)
	return nil
}
