package commands

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

func TestStatusShowsWarnings(t *testing.T) {
	var view client.Cluster
	err := json.Unmarshal([]byte(`{"node":"n1","members":[{"id":"n1"},{"id":"n2","warnings":[{"check":"clock","message":"an hour ahead"}]}]}`), &view)
	if err != nil {
		t.Fatal(err)
	}
	// This comparison compiles only as long as client.Member remains a comparable type.
	if view.Members[0] == view.Members[1] {
		t.Error("two members are the same")
	}
	var out strings.Builder
	if err := printCluster(&results.Printer{Out: &out, Format: results.Table}, &view); err != nil || !strings.HasSuffix(out.String(), "\nwarning of n2: clock: an hour ahead\n") {
		t.Errorf("%v\n%s", err, out.String())
	}
}

// TestStatusBeforeTheClusterForms asks the first of two nodes, while the second has not started.
func TestStatusBeforeTheClusterForms(t *testing.T) {
	t.Parallel()
	first := freePorts(t, 2)
	port := fmt.Sprint(first)
	peers := fmt.Sprintf("n1=127.0.0.1:%d,n2=127.0.0.1:%d", first+1, first+devPortStep+1)
	start(t, nil, "serve", "--port", port, "--node-id", "n1", "--peers", peers, "--data-dir", t.TempDir())
	var stdout string
	testenv.Eventually(t, "the status", func() bool {
		var code int
		stdout, _, code = runOnce("status", "--port", port)
		return code == exitOK
	})
	if !strings.HasPrefix(stdout, "cluster none, ") || !strings.Contains(stdout, "\nn1 is not a member of a cluster yet; ") {
		t.Errorf("got\n%s", stdout)
	}
}

func TestStatusShowsMemoryParts(t *testing.T) {
	var view client.Cluster
	err := json.Unmarshal([]byte(`{"members":[
		{"id":"n1","reachable":true,"memory_parts":{"keys":1048576,"other":3145728}},
		{"id":"n2","reachable":true,"version":"0.3.0"},
		{"id":"n3"}]}`), &view)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := printMemory(&results.Printer{Out: &out, Format: results.Table}, &view); err != nil {
		t.Fatal(err)
	}
	want := "NODE PART BYTES MiB n1 other 3145728 3.0 n1 keys 1048576 1.0 " +
		"n2 (version 0.3.0) does not report the parts of its memory n3 cannot be reached"
	if got := strings.Join(strings.Fields(out.String()), " "); got != want {
		t.Errorf("got\n%s", out.String())
	}
}
