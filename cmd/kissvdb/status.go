package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"text/tabwriter"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// statusCommand prints the local node's view of the cluster.
type statusCommand struct {
	Cluster
	Output results.Format `short:"o" default:"table" placeholder:"table|json|jsonl" help:"How to print them: json is the answer of GET /v1/cluster, and jsonl has a node in each line."`
	JSON   bool           `name:"json" help:"The same as -o json."`
}

// Help returns the long text of --help.
func (*statusCommand) Help() string {
	return "Example:\n\n  kissvdb status --endpoints db1:9917,db2:9917"
}

// Run implements run. It fails if the node does not respond.
func (c *statusCommand) Run(ctx context.Context, p *Program) error {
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
	if c.Output != results.Table {
		return c.printJSON(ctx, p.printer(c.Output), node)
	}
	view, err := node.Cluster(ctx)
	if err != nil {
		return err
	}
	return printCluster(p.Stdout, view)
}

// printJSON prints the answer of a node as it is.
func (c *statusCommand) printJSON(ctx context.Context, out *results.Printer, node *client.Client) error {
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

func printCluster(w io.Writer, v *client.Cluster) error {
	leader := "none"
	if v.Leader != "" {
		leader = v.Leader
	}
	fmt.Fprintf(w, "cluster %s, leader %s, term %d, as seen by %s\n\n", v.ID, leader, v.Term, v.Node)
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tROLE\tVOTER\tREACHABLE\tOFFSET\tLAG\tURL\tPEER ADDRESS\tVERSION")
	for _, m := range v.Members {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", m.ID, m.Role, yes(m.Voter), yes(m.Reachable),
			ifReachable(&m, m.AppliedOffset), ifReachable(&m, m.Lag), m.URL, m.Address, m.Version)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	for _, m := range v.Members {
		for _, warning := range m.Warnings() {
			if _, err := fmt.Fprintf(w, "warning of %s: %s: %s\n", m.ID, warning.Check, warning.Message); err != nil {
				return err
			}
		}
	}
	return nil
}

// ifReachable returns a figure, or nothing if the member did not respond.
func ifReachable(m *client.Member, figure uint64) string {
	if !m.Reachable {
		return "-"
	}
	return fmt.Sprint(figure)
}

func yes(is bool) string {
	if is {
		return "yes"
	}
	return "no"
}
