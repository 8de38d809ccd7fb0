package commands

import (
	"cmp"
	"context"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
)

// ShowConfig prints the settings that serve would use with the same flags and environment.
type ShowConfig struct {
	settings.Settings
	Output results.Format `short:"o" help:"How to print them."`

	parsed *kong.Context
}

// Help returns the long text of --help.
func (*ShowConfig) Help() string {
	return "Takes the flags and variables of kissvdb serve, and says where each value comes from. " +
		"Fails if serve would refuse them. Example:\n\n" +
		"  kissvdb config --port 9927"
}

// AfterApply implements kong.AfterApply.
func (c *ShowConfig) AfterApply(ctx *kong.Context) error {
	c.parsed = ctx
	return nil
}

// setting is the JSON form of one row in the output of "kissvdb config".
type setting struct {
	Flag     string `json:"flag"`
	Variable string `json:"variable"` // empty if the setting has no environment variable
	Value    string `json:"value"`    // empty if the setting is unset
	// Source is the name of the flag or variable that supplied the value, or "default".
	Source string `json:"source"`
}

// Run prints each setting with its value and source.
func (c *ShowConfig) Run(_ context.Context, p *Program) error {
	p.warn(slices.Concat(c.Warnings(), p.env().Warnings()))
	out := p.printer(c.Output)
	rows := out.Rows("SETTING", "VALUE", "SOURCE")
	for _, flag := range c.parsed.Selected().Flags {
		if flag.Group == nil {
			// Flags without a group, such as --output, belong to this command and are not node settings.
			continue
		}
		s := setting{
			Flag:   "--" + flag.Name,
			Value:  c.Effective(flag),
			Source: c.source(flag, p.env()),
		}
		if len(flag.Envs) > 0 {
			s.Variable = flag.Envs[0]
		}
		if err := rows.Add(s, cmp.Or(s.Variable, s.Flag), cmp.Or(s.Value, out.Absent("-")), s.Source); err != nil {
			return err
		}
	}
	return rows.Close()
}

// source returns where the value of a flag comes from.
func (c *ShowConfig) source(flag *kong.Flag, env settings.Environment) string {
	source := "default"
	for _, element := range c.parsed.Path {
		if element.Flag != flag {
			continue
		}
		if !element.Resolved {
			return "--" + flag.Name
		}
		for _, name := range slices.Backward(flag.Envs) {
			if env[name] != "" {
				source = name
			}
		}
	}
	switch {
	case flag.Name == "bind" && c.UnsafeBind:
		return "--unsafe-bind"
	case flag.Name == "cluster-addr" && source == "default" && len(c.Peers) > 0:
		return "CLUSTER_PEERS"
	}
	return source
}
