package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/authority"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Certs creates a certificate authority, and a certificate for each node.
type Certs struct {
	Nodes []settings.Holder `arg:"" optional:"" name:"node" help:"Ids of the nodes, by default n1 n2 n3. With host names, as in n1=db1.example,10.0.0.1, the certificate is also valid for the API."`
	Dir   settings.Path     `default:"certs" help:"Folder for the authority, with a folder for each node in it."`
	Days  int64             `default:"825" max:"3650" help:"How many days the certificates are valid."`
	Renew bool              `help:"Also renew certificates that are still valid for a long time."`
}

// Help returns the long text of --help.
func (*Certs) Help() string {
	return `Creates what is missing, and renews certificates that have less than a third of their time left. It never overwrites a key, so you can run it again at any time.

Nodes with certificates talk only to nodes whose certificate is from the same authority and contains their id. Copy the folder of each node, such as certs/n1, to its machine, and set there:

  CLUSTER_TLS_CERT=n1/node.crt CLUSTER_TLS_KEY=n1/node.key CLUSTER_TLS_CA=n1/ca.crt

Keep ca.key private: with it, anyone can add nodes. A running node notices a new node.crt by itself.

The same files work for HTTPS: use node.crt as TLS_CERT and node.key as TLS_KEY, and pass --tls-ca ca.crt to the other commands. Example:

  kissvdb certs n1=db1 n2=db2 n3=db3`
}

// Run creates or renews the certificates, and prints the status of each.
func (c *Certs) Run(_ context.Context, p *Program) error {
	if c.Dir == "" {
		return usage.Invalid("--dir", "is empty")
	}
	if len(c.Nodes) == 0 {
		c.Nodes = []settings.Holder{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}
	}
	if err := os.MkdirAll(string(c.Dir), 0o700); err != nil {
		return err
	}
	ca, founded, err := authority.Open(string(c.Dir))
	if err != nil {
		return err
	}
	table := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	status := "kept"
	if founded {
		status = "new"
	}
	fmt.Fprintf(table, "%s\t%s\tuntil %s\n",
		filepath.Join(string(c.Dir), "ca.crt"), status, ca.Certificate.NotAfter.Format(time.DateOnly))
	for _, holder := range c.Nodes {
		lifetime := time.Duration(c.Days) * 24 * time.Hour
		leaf, status, err := ca.Provide(c.holderDir(holder), string(holder.ID), holder.Hosts, lifetime, c.Renew)
		if err != nil {
			return errors.Join(err, table.Flush())
		}
		fmt.Fprintf(table, "%s\t%s\tuntil %s\tfor %s\n",
			c.holderDir(holder), status, leaf.NotAfter.Format(time.DateOnly), strings.Join(authority.Names(leaf), ", "))
	}
	return table.Flush()
}

func (c *Certs) holderDir(holder settings.Holder) string {
	return filepath.Join(string(c.Dir), string(holder.ID))
}
