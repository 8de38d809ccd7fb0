package harness

import (
	"path/filepath"
	"testing"
)

// Replace restarts p with another kissvdb binary, and waits until all nodes are ready.
func (c *Processes) Replace(p *Process, program string) {
	c.t.Helper()
	p.Stop()
	p.SetProgram(program)
	p.Start()
	c.WaitReady()
}

// SkipTo stops all nodes, and then starts them with another kissvdb binary, which may be several releases ahead.
func (c *Processes) SkipTo(program string) {
	c.t.Helper()
	for _, p := range c.nodes {
		p.Stop()
	}
	for _, p := range c.nodes {
		p.SetProgram(program)
		p.Start()
	}
}

// CheckNeverRebuilt fails t if a node has replaced its data with a copy from another node, because that
// would hide a divergence.
func (c *Processes) CheckNeverRebuilt(t *testing.T) {
	t.Helper()
	for _, p := range c.nodes {
		if aside, err := filepath.Glob(filepath.Join(p.Dir, "damaged-*")); err != nil || len(aside) > 0 {
			t.Errorf("%s has set its data aside: %q, %v", p.ID, aside, err)
		}
	}
}
