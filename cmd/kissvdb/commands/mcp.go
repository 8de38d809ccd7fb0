package commands

import (
	"context"
	"os"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/mcp"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// MCP serves the Model Context Protocol on the standard streams.
type MCP struct {
	Write     bool          `help:"Also offer the tools put, delete and execute. Without it, nothing can be written."`
	TokenFile settings.Path `placeholder:"FILE" help:"File with the token to use instead of --api-key. It is read for each request, so that the token can be renewed."`
	Cluster
}

// Help returns the long text of --help.
func (*MCP) Help() string {
	return "The application of an AI agent starts this command, and speaks the Model Context Protocol with it on " +
		"standard input and output. The agent can read all that the key or token allows. Example:\n\n" +
		"  kissvdb mcp --endpoints http://localhost:9917 --token-file agent.token"
}

// Run serves until the standard input ends. It starts even if the cluster is down, because applications start their
// servers long before they use them.
func (c *MCP) Run(ctx context.Context, p *Program) error {
	if _, err := c.credential(""); err != nil {
		return err
	}
	c.keyless = c.keyless || c.TokenFile != ""
	cfg, err := c.clientConfig(c.urls(), retryTimeout)
	if err != nil {
		return err
	}
	cfg.Token = func() string {
		token, err := c.credential(cfg.APIKey)
		if err != nil {
			p.report(ctx, err.Error())
		}
		return token
	}
	cluster, err := client.Open(cfg)
	if err != nil {
		return err
	}
	defer cluster.Close()
	server := mcp.Server{Client: cluster.Linearizable(), Credential: cfg.Token, Write: c.Write, Version: version}
	return server.Serve(ctx, p.Stdin, p.Stdout)
}

// credential returns the current token or API key. With a token file, it never falls back to the API key.
func (c *MCP) credential(apiKey string) (string, error) {
	if c.TokenFile == "" {
		return apiKey, nil
	}
	text, err := os.ReadFile(string(c.TokenFile))
	if err != nil {
		return "", settings.UnusableFile("--token-file", err)
	}
	token := strings.TrimSpace(strings.TrimPrefix(string(text), "\ufeff"))
	if token == "" || strings.ContainsFunc(token, settings.IsControl) {
		return "", usage.Invalid("--token-file", "must hold one token, as kissvdb token prints it")
	}
	return token, nil
}
