package e2e

import "testing"

// TestConsoleOnStaleNode opens the console on a node that is cut off from the others. The page must show the
// status of that node, and the data of the others.
func TestConsoleOnStaleNode(t *testing.T) {
	t.Parallel()
	browser := startChromium(t)
	c := Start(t, 3, Options{Hooks: quicklyStale})
	leader, stale := c.cutOffFollower()
	leader.succeed("PUT", "/v1/state/written-later", `{"value":1}`)

	p := console{tab: browser.open(stale.URL + "/")}
	p.wait(".summary", stale.ID+" · 1 of 3 nodes")
	p.open("keys")
	p.wait(".rows .name", "written-later")

	// The page has left the node for its reads by now. Its next poll must still go there.
	const poll = `import('/console/status.js').then(({status}) => status.poll().then(() => status.view.node))`
	if polled := p.eval(poll); polled != stale.ID {
		t.Errorf("the console shows the status of %s instead of %s", polled, stale.ID)
	}
}
