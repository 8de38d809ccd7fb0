package commands

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/deploy"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
)

// ignoredBind is shown if BIND_ADDR asks for more than loopback, as it does in the image.
const ignoredBind = "These nodes listen only on loopback, and ignore BIND_ADDR. If they run in a container, its host cannot\n" +
	"reach them: use kissvdb serve or docker-compose.yml instead.\n"

// printInstructions prints the addresses of the nodes, and how to use them.
func (c *Dev) printInstructions(p *Program, view *client.Cluster, nodes []*devNode) error {
	var text strings.Builder
	fmt.Fprintf(&text, "\nThe cluster is ready; its data is in %s.\n\n", c.DataDir)
	for _, node := range nodes {
		fmt.Fprintf(&text, "  %s  %s  pid %d\n", node.id, node.url(), node.PID())
	}
	if bind := p.env()["BIND_ADDR"]; bind != "" && !settings.IsLoopback(bind) {
		text.WriteString("\n" + ignoredBind)
	}
	if c.App != "" {
		c.describeApp(&text, p.env(), nodes)
	} else {
		c.describeAPI(&text, view, nodes)
	}
	fmt.Fprintf(&text, "\nCtrl-C stops them all.\n\n")
	_, err := fmt.Fprint(p.Stdout, text.String())
	return err
}

// describeAPI writes examples of requests.
func (c *Dev) describeAPI(text io.Writer, view *client.Cluster, nodes []*devNode) {
	first, second, third := nodes[0], nodes[1%len(nodes)], nodes[2%len(nodes)]
	var head uint64
	for _, member := range view.Members {
		head = max(head, member.AppliedOffset)
	}
	key := ""
	if c.APIKey != "" {
		key = ` -H "Authorization: Bearer ` + c.keys()[0].inShell() + `"`
	}
	fmt.Fprintf(text, "\nOpen any of them in a browser, or use the API. Stream from %s, in a terminal of its own:\n"+
		"  curl -N%s '%s/v1/stream?since=%d'\n",
		third.id, key, third.url(), head)
	fmt.Fprintf(text, "Write on %s:\n"+
		"  curl%s -X PUT %s/v1/state/hello -H 'Content-Type: application/json' -d '{\"value\":\"world\"}'\n",
		first.id, key, first.url())
	fmt.Fprintf(text, "Read your write on %s:\n  curl%s -H 'Kiss-Min-Offset: %d' %s/v1/state/hello\n",
		second.id, key, head+1, second.url())
}

// describeApp writes what a page needs to use the cluster, and what happens to the application's files.
func (c *Dev) describeApp(text io.Writer, env settings.Environment, nodes []*devNode) {
	fmt.Fprintf(text, "\nPut this into your page:\n\n  const nodes = ['%s'];\n", strings.Join(urlsOf(nodes), "', '"))
	if c.OIDCSQLSet != "" {
		fmt.Fprintf(text, "  const provider = { issuer: '%s', client_id: '%s' };\n", c.OIDCIssuer, c.OIDCAudience)
	}
	fmt.Fprintln(text)
	describeSet := func(callers, set string) {
		if set == "" {
			return
		}
		file, remark := deploy.SetFile(string(c.App), set), ""
		if _, err := os.Stat(file); err != nil {
			remark = ", which does not exist yet"
		}
		fmt.Fprintf(text, "%s %s%s.\n", callers, file, remark)
	}
	describeSet("Visitors can call the queries in", c.PublicSQLSet)
	describeSet("Signed-in users can call the statements in", c.OIDCSQLSet)
	if c.runsProvider() {
		fmt.Fprintln(text, "Users sign in with any name, and need no password.")
	}
	fmt.Fprintf(text, "A saved statement is deployed at once. A new migration waits for a restart, or for:\n  %s\n", c.deployCommand())
	if c.APIKey != "" {
		fmt.Fprintf(text, "Your kissvdb commands need no key. The console at %s takes the one in %s.\n", nodes[0].url(), c.keys()[0].file)
	}
	if env["KISSVDB_ENDPOINTS"] != "" {
		fmt.Fprintf(text, "KISSVDB_ENDPOINTS is set. dev ignores it, but other commands follow it unless they have --port %d.\n", c.Port)
	}
}
