package commands

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

const (
	verifyTimeout = 30 * time.Second
	verifyPause   = 100 * time.Millisecond

	roleHalted = "halted" // a member with this role computes no more checksums
)

// Verify makes all nodes hash their data at the same index of the log, and
// compares the hashes.
type Verify struct {
	Cluster
	Output results.Format `short:"o" help:"How to print the nodes."`
}

// Help returns the long text of --help.
func (*Verify) Help() string {
	return "The cluster continues to work meanwhile. Example:\n\n  kissvdb verify"
}

// Run compares the nodes' checksums. It fails if the data of two nodes differs or a node's checksum is
// missing.
func (c *Verify) Run(ctx context.Context, p *Program) error {
	node, err := c.newClient(-1)
	if err != nil {
		return err
	}
	defer node.Close()
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	target, err := node.Checksum(ctx)
	if err != nil {
		return err
	}
	members, err := waitChecksums(ctx, node, target.Index)
	if err != nil {
		return err
	}
	want := mostCommon(members)
	// Without --output, the printer writes tab-separated rows without a header. Pass them through a
	// tabwriter to align the columns.
	table := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	out := &results.Printer{Out: table, Format: c.Output}
	if c.Output == "" || out.Tabular() {
		fmt.Fprintf(p.Stdout, "offset %d, hash %s\n\n", want.Offset, want.Hash)
	}
	rows := out.Rows("NODE", "DATA")
	var failed []string
	for _, m := range members {
		status := "equal"
		switch {
		case !m.Reachable:
			status = "not reachable"
		case m.Role == roleHalted && m.Checksum.Index != want.Index:
			status = "DIFFERENT: it has halted"
		case m.Checksum.Index < want.Index:
			status = "did not reach that place of the log in time"
		case m.Checksum != want:
			status = fmt.Sprintf("DIFFERENT: offset %d, hash %s", m.Checksum.Offset, m.Checksum.Hash)
		}
		if status != "equal" {
			failed = append(failed, m.ID)
		}
		if err := rows.Add(map[string]string{"id": m.ID, "data": status}, m.ID, status); err != nil {
			return err
		}
	}
	if err := errors.Join(rows.Close(), table.Flush()); err != nil {
		return err
	}
	if len(failed) > 0 {
		return fmt.Errorf("the data of these nodes differs or could not be compared: %s", strings.Join(failed, ", "))
	}
	return nil
}

// waitChecksums polls until all reachable members that have not halted report a checksum for the same log
// index, at or after index, and returns the members. Shortly before ctx's deadline, it returns the members
// even if some still lag.
func waitChecksums(ctx context.Context, node *client.Client, index uint64) ([]client.Member, error) {
	for {
		view, err := node.Cluster(ctx)
		if err != nil {
			return nil, err
		}
		lagging := false
		for _, m := range view.Members {
			index = max(index, m.Checksum.Index)
		}
		for _, m := range view.Members {
			lagging = lagging || m.Reachable && m.Role != roleHalted && m.Checksum.Index < index
		}
		if end, _ := ctx.Deadline(); !lagging || time.Until(end) < callTimeout {
			return view.Members, nil
		}
		time.Sleep(verifyPause)
	}
}

// mostCommon returns the most frequent checksum among the checksums with the highest log index.
func mostCommon(members []client.Member) (most client.Checksum) {
	count := map[client.Checksum]int{}
	for _, m := range members {
		sum := m.Checksum
		count[sum]++
		if sum.Index > most.Index || sum.Index == most.Index && count[sum] > count[most] {
			most = sum
		}
	}
	return most
}
