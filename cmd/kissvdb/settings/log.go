package settings

import (
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/kissvdb/kissvdb/internal/permission"
)

// NewLogger returns a logger that writes messages of the given level and above to w.
func NewLogger(w io.Writer, level LogLevel, format LogFormat) *slog.Logger {
	options := slog.HandlerOptions{Level: slog.Level(level), ReplaceAttr: explainedAttr}
	if format != LogJSON {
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
// text log does, and gives LevelCritical the name "CRITICAL".
func readableAttr(_ []string, a slog.Attr) slog.Attr {
	switch value := a.Value.Any().(type) {
	case slog.Level:
		if value == LevelCritical {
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

// ProgramLogger returns the logger for the messages of the process itself, labeled as the component "program". The
// components of a node add their own labels.
func ProgramLogger(to *slog.Logger, id NodeID) *slog.Logger {
	return to.With("component", "program", "node", string(id))
}
