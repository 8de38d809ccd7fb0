package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// configCommand prints the settings that serve would use with the same flags and environment.
type configCommand struct {
	Settings
	Output results.Format `short:"o" help:"How to print them."`

	parsed *kong.Context
}

// Help returns the long text of --help.
func (*configCommand) Help() string {
	return "Takes the flags and variables of kissvdb serve, and says where each value comes from. " +
		"Fails if serve would refuse them. Example:\n\n" +
		"  kissvdb config --port 9927"
}

// AfterApply implements kong.AfterApply.
func (c *configCommand) AfterApply(ctx *kong.Context) error {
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
func (c *configCommand) Run(_ context.Context, p *Program) error {
	for _, warning := range slices.Concat(c.warnings(), newEnvironment(p.Environ).warnings()) {
		fmt.Fprintf(p.Stderr, "warning: %s\n", warning)
	}
	out := p.printer(c.Output)
	rows := out.Rows("SETTING", "VALUE", "SOURCE")
	for _, flag := range c.parsed.Selected().Flags {
		if flag.Group == nil {
			// Flags without a group, such as --output, belong to this command and are not node settings.
			continue
		}
		s := setting{
			Flag:   "--" + flag.Name,
			Value:  c.effective(flag),
			Source: c.source(flag, newEnvironment(p.Environ)),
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
func (c *configCommand) source(flag *kong.Flag, env environment) string {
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

// effective returns the value that a node would use for flag, including defaults that are derived from
// other settings.
func (c *configCommand) effective(flag *kong.Flag) string {
	if !flag.Target.IsZero() || flag.IsBool() || flag.HasDefault {
		return display(flag.Target)
	}
	switch flag.Name {
	case "advertise-url":
		return strings.Join((&serveCommand{Settings: c.Settings}).advertised(), ",")
	case "oidc-rate":
		return defaultOIDCRate
	case "wal-retention-segments":
		return fmt.Sprint(retentionSegments)
	case "sqlite-db-path":
		if c.DataDir != "" {
			return strings.Replace(flag.PlaceHolder, "DATA_DIR", string(c.DataDir), 1)
		}
	}
	return ""
}

// display formats value as it would be written in an environment variable.
func display(value reflect.Value) string {
	switch value := value.Interface().(type) {
	case LogLevel:
		return logLevels[slog.Level(value)]
	case Peer:
		return string(value.ID) + "=" + string(value.Address)
	}
	if value.Kind() != reflect.Slice {
		return fmt.Sprint(value.Interface())
	}
	var parts []string
	for i := range value.Len() {
		parts = append(parts, display(value.Index(i)))
	}
	return strings.Join(parts, ",")
}
