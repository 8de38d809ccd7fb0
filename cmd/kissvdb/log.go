package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/internal/permission"
)

// newLogger returns a logger that writes messages of the given level and above to w.
func newLogger(w io.Writer, level LogLevel, format LogFormat) *slog.Logger {
	options := slog.HandlerOptions{Level: slog.Level(level), ReplaceAttr: explainedAttr}
	if format != logJSON {
		return slog.New(slog.NewTextHandler(w, &options))
	}
	options.ReplaceAttr = readableAttr
	return slog.New(slog.NewJSONHandler(w, &options))
}

// explainedAttr is the ReplaceAttr hook of the text log. It adds the remedy to an error about the permissions of a file.
func explainedAttr(_ []string, a slog.Attr) slog.Attr {
	if err, ok := a.Value.Any().(error); ok {
		a.Value = slog.AnyValue(permission.Explain(err))
	}
	return a
}

// readableAttr is the ReplaceAttr hook of the JSON log. It formats errors, durations and fmt.Stringer values as the
// text log does, and gives levelCritical the name "CRITICAL".
func readableAttr(_ []string, a slog.Attr) slog.Attr {
	switch value := a.Value.Any().(type) {
	case slog.Level:
		if value == levelCritical {
			a.Value = slog.StringValue("CRITICAL")
		}
	case time.Duration:
		a.Value = slog.StringValue(value.String())
	case error:
		return explainedAttr(nil, a)
	case fmt.Stringer:
		if a.Value.Kind() == slog.KindAny {
			a.Value = slog.StringValue(value.String())
		}
	}
	return a
}

// logger returns the logger for messages from package main, labeled as the component "program". The
// components of a node add their own labels.
func (c *serveCommand) logger(to *slog.Logger) *slog.Logger {
	return to.With("component", "program", "node", string(c.NodeID))
}

// report writes the error that ends the program to Stderr as one line. If serve was asked to log in JSON,
// the line is JSON too, even if the other settings are invalid.
func (p *Program) report(ctx context.Context, text string) {
	serves := len(p.Args) == 0 || p.Args[0] == "serve" || strings.HasPrefix(p.Args[0], "-")
	if !serves || p.rawSetting("log-format", "LOG_FORMAT") != string(logJSON) {
		fmt.Fprintf(p.Stderr, "kissvdb: %s\n", text)
		return
	}
	c := serveCommand{}
	c.NodeID = NodeID(cmp.Or(p.rawSetting("node-id", "NODE_ID"), "n1"))
	c.logger(newLogger(p.Stderr, 0, logJSON)).Log(ctx, levelCritical, text)
}

// rawSetting returns the unparsed value of a setting from its flag or else its environment variable. It
// works even if the command line is invalid.
func (p *Program) rawSetting(flag, variable string) string {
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
