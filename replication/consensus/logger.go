package consensus

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// raftLogger adapts the node's slog logger to hclog, which the raft libraries use. Their errors mostly mean
// that a peer did not answer, so errors are logged as warnings. Info messages are logged at the debug
// level.
type raftLogger struct {
	hclog.Logger // a null logger, so that the methods that raftLogger does not override do nothing
	base, to     *slog.Logger
	name         string
	warnings     *peer.LogLimiter
}

// NewLogger returns the logger for a raft library.
func NewLogger(base *slog.Logger, name string) hclog.Logger {
	return &raftLogger{
		Logger: hclog.NewNullLogger(), base: base, to: base.With("part", name), name: name,
		warnings: &peer.LogLimiter{Every: repeatWarningAfter},
	}
}

// repeatWarningAfter is the minimum interval between identical warnings. Raft repeats some warnings twice a
// second while a peer is down.
const repeatWarningAfter = 30 * time.Second

// isNew reports whether a warning may be logged, which is the case unless the same warning was logged recently. Two
// warnings are the same if they have the same msg and the same value in the first key-value pair of args.
func (l *raftLogger) isNew(msg string, args []any) bool {
	if len(args) > 1 {
		msg = fmt.Sprint(msg, args[1])
	}
	return l.warnings.Allow(msg, time.Now())
}

// noise lists the raft messages that do not help an operator, and are logged only at the debug level. A
// peer that is down is still reported by another message.
var noise = map[string]bool{
	"appendEntries rejected, sending older logs": true,
	"failed to appendEntries to":                 true,
	"failed to get previous log":                 true,
	"failed to make requestVote RPC":             true,
	"peer has newer term, stopping replication":  true,
	"failed to decode incoming command":          true,
	"failed to accept connection":                true,
	"failed to contact":                          true, // This message repeats "failed to heartbeat to".
	// This message appears before the cluster is founded, when package membership logs a better
	// explanation.
	"no known peers, aborting election":                        true,
	"unable to get address for server, using fallback address": true,
}

func (l *raftLogger) log(level slog.Level, msg string, args []any) {
	if noise[msg] || strings.HasPrefix(msg, "rejecting ") || level >= slog.LevelWarn && !l.isNew(msg, args) {
		level = slog.LevelDebug
	}
	if !l.to.Enabled(context.Background(), level) {
		return
	}
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	l.to.Log(context.Background(), level, msg, args...)
}

// Log implements hclog.Logger.
func (l *raftLogger) Log(level hclog.Level, msg string, args ...any) {
	switch {
	case level >= hclog.Warn:
		l.Warn(msg, args...)
	case level == hclog.Info:
		l.Info(msg, args...)
	default:
		l.Debug(msg, args...)
	}
}

// Debug implements hclog.Logger.
func (l *raftLogger) Debug(msg string, args ...any) { l.log(slog.LevelDebug, msg, args) }

// Info implements hclog.Logger.
func (l *raftLogger) Info(msg string, args ...any) { l.log(slog.LevelDebug, msg, args) }

// Warn implements hclog.Logger.
func (l *raftLogger) Warn(msg string, args ...any) { l.log(slog.LevelWarn, msg, args) }

// Error implements hclog.Logger.
func (l *raftLogger) Error(msg string, args ...any) { l.log(slog.LevelWarn, msg, args) }

// Named implements hclog.Logger.
func (l *raftLogger) Named(name string) hclog.Logger { return l.ResetNamed(l.name + "." + name) }

// ResetNamed implements hclog.Logger.
func (l *raftLogger) ResetNamed(name string) hclog.Logger {
	return &raftLogger{Logger: l.Logger, base: l.base, to: l.base.With("part", name), name: name, warnings: l.warnings}
}

// With implements hclog.Logger.
func (l *raftLogger) With(args ...any) hclog.Logger {
	return &raftLogger{
		Logger: l.Logger, base: l.base.With(args...), to: l.to.With(args...), name: l.name, warnings: l.warnings,
	}
}

// StandardLogger implements hclog.Logger.
func (l *raftLogger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return slog.NewLogLogger(l.to.Handler(), slog.LevelWarn)
}

// StandardWriter implements hclog.Logger.
func (l *raftLogger) StandardWriter(*hclog.StandardLoggerOptions) io.Writer {
	return l.StandardLogger(nil).Writer()
}
