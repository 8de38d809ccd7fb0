package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

func TestStatusShowsWarnings(t *testing.T) {
	var view client.Cluster
	err := json.Unmarshal([]byte(`{"node":"n1","members":[{"id":"n1"},{"id":"n2","warnings":[{"check":"clock","message":"an hour ahead"}]}]}`), &view)
	if err != nil {
		t.Fatal(err)
	}
	if view.Members[0] == view.Members[1] {
		t.Error("two members are the same") // members must stay comparable
	}
	var out strings.Builder
	if err := printCluster(&results.Printer{Out: &out, Format: results.Table}, &view); err != nil || !strings.HasSuffix(out.String(), "\nwarning of n2: clock: an hour ahead\n") {
		t.Errorf("%v\n%s", err, out.String())
	}
}
