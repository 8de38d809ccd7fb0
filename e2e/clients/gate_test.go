package clients_test

import (
	"net/http"
	"testing"

	"github.com/kissvdb/kissvdb/api"
)

// TestGates reads through a gate with each client, as a visitor and as the bearer of a set.
func TestGates(t *testing.T) {
	t.Parallel()
	for _, d := range drivers {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			readThroughGate(t, d)
		})
	}
}

func readThroughGate(t *testing.T, d driver) {
	gated := func(cfg *api.Config) { cfg.GatedCollections, cfg.PublicQuestions = []string{"help", "staff"}, 1000 }
	s := &suite{t: t, nodes: startGateways(t, 1, withProvider(t), withVisitors(1000), gated), saved: object{}}
	s.start(d)
	in := func(collection string, args object) object {
		args["collection"] = collection
		return args
	}
	s.run(t, []step{
		runScript(t, `CREATE TABLE kissvdb_statements AS SELECT 'public' set_name, 'may_read' name,
			'SELECT json_object(''team'', ''red'') AS filter WHERE :resource = ''doc/help''' sql`),
		{Call: "open"},
		{Call: "doc.put", Args: in("help", object{"id": "red", "doc": object{"team": "red", "body": "Rinse the pump."}})},
		{Call: "doc.put", Args: in("help", object{"id": "blue", "doc": object{"team": "blue", "body": "The secret pump."}})},
		{Call: "doc.set_embedding", Args: in("help", object{"model": "small", "fields": []any{"body"}, "filter_fields": []any{"team"}})},
		{Call: "doc.wait_for_embedding", Args: in("help", object{})},
	})
	red := []any{object{"id": "red"}}
	for _, reader := range []struct {
		open    object
		refusal string
		status  int
	}{
		{object{"key": ""}, "unauthorized", http.StatusUnauthorized},
		{object{"token": object{"sub": "ann", "sql": object{"set": "public"}}}, "forbidden", http.StatusForbidden},
	} {
		s.run(t, []step{
			{Call: "open", Args: reader.open},
			{Call: "doc.get", Args: in("help", object{"id": "red"}), Want: red[0]},
			{Call: "doc.get", Args: in("help", object{"id": "blue"}), Error: "not_found"},
			{Call: "doc.find", Args: in("help", object{}), Want: red},
			{Call: "doc.count", Args: in("help", object{}), Want: 1.0},
			{Call: "doc.search", Args: in("help", object{"text": "pump"}), Want: object{"count": 1.0, "hits": red}},
			{Call: "doc.ask", Args: in("help", object{"text": "pump"}), Want: object{"semantic": true, "hits": red}},
			{Call: "doc.search", Args: in("staff", object{"text": "pump"}), Error: reader.refusal, Status: reader.status},
			{Call: "doc.delete", Args: in("help", object{"id": "red"}), Error: reader.refusal, Status: reader.status},
		})
		// A closed gate fails only its own calls among those that the client combines.
		gets := &crowd{}
		for range crowdSize {
			gets.add("doc.get", in("help", object{"id": "red"}), object{"result": red[0]})
			gets.add("doc.get", in("help", object{"id": "blue"}), object{"error": "not_found"})
			gets.add("doc.get", in("staff", object{"id": "red"}), object{"error": reader.refusal})
		}
		must(t, s.call(&step{Call: "together", Args: object{"calls": gets.calls}, Want: gets.replies}))
	}
}
