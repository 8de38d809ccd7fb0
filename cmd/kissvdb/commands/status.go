package commands

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// Status prints the local node's view of the cluster.
type Status struct {
	Cluster
	Output results.Format `short:"o" default:"table" help:"How to print them: json is the answer of GET /v1/cluster, and jsonl has a node in each line."`
	JSON   bool           `name:"json" help:"The same as -o json."`
	Memory bool           `help:"Show what takes the memory of each node, the largest part first."`
}

// Help returns the long text of --help.
func (*Status) Help() string {
	return "Example:\n\n  kissvdb status --endpoints db1:9917,db2:9917"
}

// Run prints the status of the cluster. It fails if the node does not respond.
func (c *Status) Run(ctx context.Context, p *Program) error {
	node, err := c.newClient(-1)
	if err != nil {
		return err
	}
	defer node.Close()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if c.JSON {
		c.Output = results.JSON
	}
	if c.Output == results.JSON || c.Output == results.JSONLines {
		return c.printJSON(ctx, p.printer(c.Output), node)
	}
	view, err := node.Cluster(ctx)
	if err != nil {
		return err
	}
	out := &results.Printer{Out: p.Stdout, Format: c.Output}
	if c.Memory {
		return printMemory(out, view)
	}
	return printCluster(out, view)
}

// printJSON prints the response to GET /v1/cluster, either whole or as one member per line.
func (c *Status) printJSON(ctx context.Context, out *results.Printer, node *client.Client) error {
	var answer json.RawMessage
	if err := node.Call(ctx, http.MethodGet, "/v1/cluster", nil, &answer); err != nil {
		return err
	}
	if c.Output == results.JSON {
		return out.Value(answer, nil)
	}
	var view struct{ Members []json.RawMessage }
	if err := json.Unmarshal(answer, &view); err != nil {
		return err
	}
	for _, member := range view.Members {
		if err := out.Value(member, nil); err != nil {
			return err
		}
	}
	return nil
}

// printCluster prints one row for each member. In table format, it also prints the leader above the table
// and any warnings below it.
func printCluster(out *results.Printer, v *client.Cluster) error {
	if out.Tabular() {
		fmt.Fprintf(out.Out, "cluster %s, leader %s, term %d, as seen by %s\n\n",
			cmp.Or(v.ID, "none"), cmp.Or(v.Leader, "none"), v.Term, v.Node)
	}
	rows := out.Rows("NODE", "ROLE", "VOTER", "REACHABLE", "OFFSET", "LAG", "URL", "PEER ADDRESS", "VERSION")
	var warnings []string
	if len(v.Members) == 0 {
		warnings = append(warnings, v.Node+" is not a member of a cluster yet; its /readyz and its log say what it waits for")
	}
	for _, m := range v.Members {
		offset, lag := out.Absent("-"), out.Absent("-")
		if m.Reachable {
			offset, lag = fmt.Sprint(m.AppliedOffset), fmt.Sprint(m.Lag)
		}
		err := rows.Add(nil, m.ID, m.Role, yesNo(m.Voter), yesNo(m.Reachable), offset, lag, m.URL, m.Address, m.Version)
		if err != nil {
			return err
		}
		for _, warning := range m.Warnings() {
			warnings = append(warnings, fmt.Sprintf("warning of %s: %s: %s", m.ID, warning.Check, warning.Message))
		}
	}
	if err := rows.Close(); err != nil || warnings == nil || !out.Tabular() {
		return err
	}
	return out.Text(strings.Join(warnings, "\n"))
}

// printMemory prints the memory usage of each member, with one row for each component.
func printMemory(out *results.Printer, v *client.Cluster) error {
	rows := out.Rows("NODE", "PART", "BYTES", "MiB")
	var notes []string
	for _, m := range v.Members {
		parts := m.MemoryParts()
		for _, name := range largestFirst(parts) {
			mebibytes := fmt.Sprintf("%.1f", float64(parts[name])/(1<<20))
			if err := rows.Add(nil, m.ID, name, fmt.Sprint(parts[name]), mebibytes); err != nil {
				return err
			}
		}
		if len(parts) == 0 {
			notes = append(notes, missingMemoryNote(&m))
		}
	}
	if err := rows.Close(); err != nil || notes == nil || !out.Tabular() {
		return err
	}
	return out.Text(strings.Join(notes, "\n"))
}

func largestFirst(parts map[string]int64) []string {
	return slices.SortedFunc(maps.Keys(parts), func(a, b string) int {
		return cmp.Or(cmp.Compare(parts[b], parts[a]), cmp.Compare(a, b))
	})
}

// missingMemoryNote explains why there is no breakdown of memory usage for m.
func missingMemoryNote(m *client.Member) string {
	if !m.Reachable {
		return m.ID + " cannot be reached"
	}
	return fmt.Sprintf("%s (version %s) does not report the parts of its memory", m.ID, m.Version)
}

func yesNo(is bool) string {
	if is {
		return "yes"
	}
	return "no"
}
