package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"
)

// newLogger returns a logger that writes lines of this level and above.
func newLogger(w io.Writer, level LogLevel, format LogFormat) *slog.Logger {
	options := slog.HandlerOptions{Level: slog.Level(level)}
	if format != logJSON {
		return slog.New(slog.NewTextHandler(w, &options))
	}
	options.ReplaceAttr = readable
	return slog.New(slog.NewJSONHandler(w, &options))
}

// readable writes values in JSON as they are written in text, and the names of all levels.
func readable(_ []string, a slog.Attr) slog.Attr {
	switch value := a.Value.Any().(type) {
	case slog.Level:
		if value == levelCritical {
			a.Value = slog.StringValue("CRITICAL")
		}
	case time.Duration:
		a.Value = slog.StringValue(value.String())
	case error: // the handler formats them
	case fmt.Stringer:
		if a.Value.Kind() == slog.KindAny {
			a.Value = slog.StringValue(value.String())
		}
	}
	return a
}

// logger returns the logger of the program itself; the parts of a node add their own names.
func (c *serveCommand) logger(to *slog.Logger) *slog.Logger {
	return to.With("component", "program", "node", string(c.NodeID))
}

// report writes the error that ends the program as one line. If a node should log in JSON, so
// is this line, even if the settings are refused.
func (p *Program) report(ctx context.Context, text string) {
	serves := len(p.Args) == 0 || p.Args[0] == "serve" || strings.HasPrefix(p.Args[0], "-")
	if !serves || p.given("log-format", "LOG_FORMAT") != string(logJSON) {
		fmt.Fprintf(p.Stderr, "kissvdb: %s\n", text)
		return
	}
	c := serveCommand{}
	c.NodeID = NodeID(cmp.Or(p.given("node-id", "NODE_ID"), "n1"))
	c.logger(newLogger(p.Stderr, 0, logJSON)).Log(ctx, levelCritical, text)
}

// given returns the text of a setting, also if the command line cannot be parsed.
func (p *Program) given(flag, variable string) string {
	text := newEnvironment(p.Environ)[variable]
	for i, argument := range p.Args {
		if value, found := strings.CutPrefix(argument, "--"+flag+"="); found {
			text = value
		} else if argument == "--"+flag && i+1 < len(p.Args) {
			text = p.Args[i+1]
		}
	}
	return text
}
