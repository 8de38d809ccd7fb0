package clients_test

import "testing"

// TestAcrossLanguages checks that the Go, JavaScript and Python clients can hand one lock to each other,
// and can process each other's jobs in one queue.
func TestAcrossLanguages(t *testing.T) {
	t.Parallel()
	const hour = 3_600_000
	nodes, saved := startGateways(t, 1), object{}
	do := func(s *suite, step step) {
		t.Helper()
		if err := s.call(&step); err != nil {
			t.Fatalf("%s %v: %v", step.Call, step.Args, err)
		}
	}
	var clients []*suite
	for _, d := range drivers[:3] { // Go, JavaScript and Python
		s := &suite{t: t, nodes: nodes, saved: saved}
		s.start(d)
		do(s, step{Call: "open"})
		clients = append(clients, s)
	}
	lock, token := object{"name": "shared", "ttl_ms": hour}, 0.0
	do(clients[0], step{Call: "lock", Args: lock})
	for i, holder := range clients {
		next := clients[(i+1)%len(clients)]
		do(next, step{Call: "lock", Args: object{"name": "shared", "ttl_ms": hour, "try": true}, Error: "locked"})
		do(next, step{Call: "lock.start", Args: lock})
		do(holder, step{Call: "unlock", Args: object{"name": "shared"}})
		do(next, step{Call: "lock.wait", Args: object{"name": "shared"}, Save: "lock"})
		before := token
		if token = saved["lock"].(object)["token"].(float64); token <= before {
			t.Errorf("the token %v follows %v", token, before)
		}

		// One client pushes, a second gives the job back, and a third completes it.
		first, second := next, clients[(i+2)%len(clients)]
		payload := object{"$now": float64(i), "text": "ñ"}
		claim := object{"queue": "shared", "claim_ms": hour}
		do(holder, step{Call: "queue.push", Args: object{"queue": "shared", "payload": payload, "delay_ms": 20}, Save: "job"})
		do(first, step{Call: "queue.claim", Args: claim, Want: object{"id": "$job.id", "payload": payload, "attempts": 1.0}})
		do(first, step{Call: "queue.retry", Args: object{"id": "$job.id", "attempts": 1}})
		do(second, step{Call: "queue.claim", Args: claim, Want: object{"id": "$job.id", "payload": payload, "attempts": 2.0}})
		do(second, step{Call: "queue.ack", Args: object{"id": "$job.id", "attempts": 2}})
		do(second, step{Call: "doc.count", Args: object{"collection": "shared"}, Want: 0.0})
	}
}
