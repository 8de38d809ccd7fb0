package console

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestConsoleOnStaleNode opens the console on a node that is cut off from the others. The page must show the
// status of that node, and the data of the others.
func TestConsoleOnStaleNode(t *testing.T) {
	t.Parallel()
	browser := browser.Start(t)
	c := harness.Start(t, 3, harness.Options{Hooks: harness.QuicklyStale})
	leader, stale := c.CutOffFollower()
	leader.Succeed("PUT", "/v1/state/written-later", `{"value":1}`)

	p := console{Page: browser.Open(stale.URL + "/")}
	p.WaitForText(".summary", stale.ID+" · 1 of 3 nodes")
	p.open("keys")
	p.WaitForText(".rows .name", "written-later")

	// The page has left the node for its reads by now. Its next poll must still go there.
	const poll = `import('/console/status.js').then(({status}) => status.poll().then(() => status.view.node))`
	if polled := p.Eval(poll); polled != stale.ID {
		t.Errorf("the console shows the status of %s instead of %s", polled, stale.ID)
	}
}

// TestConsoleMeetsAnotherCluster replaces the cluster behind the console's address. An open editor must
// show the new cluster's value, and the list of changes must report the switch.
func TestConsoleMeetsAnotherCluster(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	first, second := harness.StartWithKeys(t, "k first"), harness.StartWithKeys(t, "k second x")
	proxy := harness.StartSwitch(t, first)
	p := console{browser.Start(t).Open(proxy.URL + "/"), first}
	p.open("keys?key=k")
	const value = "document.querySelector('.editor textarea')?.value"
	p.Expect(value, `"k first"`)
	proxy.WaitForStreams(t, 1)
	proxy.SwitchTo(second)
	p.Expect(value, `"k second x"`)

	// A hidden editor holds no connection, and catches up when it is shown.
	p.SetWindow("minimized")
	p.Expect(`fetch('v1/metrics').then(response => response.text()).then(text => /^sse_clients\S* (\d+)/m.exec(text)[1])`, "0")
	console{p.Page, second}.put("k", `"second, unseen"`)
	p.SetWindow("normal")
	p.Expect(value, `"second, unseen"`)

	p.open("live")
	p.WaitForText(".events", "second")
	proxy.SwitchTo(first)
	p.WaitForText(".events .gap", "another cluster")
}
