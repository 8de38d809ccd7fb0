package commands

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"

	"github.com/mattn/go-isatty"
	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
)

// Program represents one invocation of kissvdb. It holds the arguments, environment and standard streams
// explicitly, so that tests can run the program in-process.
type Program struct {
	Args    []string // the command-line arguments, without the program name
	Environ []string // the environment, as "NAME=value" pairs
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer

	// Notify registers for signals, like signal.Notify. If it is nil, commands handle no signals.
	Notify func(c chan<- os.Signal, wanted ...os.Signal)

	// Tune configures the Go runtime for running a node, like tuning.Start. If it is nil, the runtime is
	// left unchanged.
	Tune func(ctx context.Context) (builders int, memoryLimit func() uint64)

	// Economize configures the Go runtime for reading a backup, like tuning.Economize. If it is nil, the
	// runtime is left unchanged.
	Economize func()

	// ApplyFailpoint, if not nil, lets a test inject an error when a node or a restore applies a log entry.
	ApplyFailpoint func(entry []byte) error
}

// printer returns a printer to the standard output.
func (p *Program) printer(format results.Format) *results.Printer {
	return &results.Printer{Out: p.Stdout, Format: format, Width: terminalWidth(p.Stdout)}
}

// history returns the name of the file with the history of the SQL shell.
func (p *Program) history() string {
	if home := p.env()["HOME"]; home != "" {
		return filepath.Join(home, ".kissvdb_history")
	}
	return ""
}

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

// terminalWidth returns the width of w in columns, or 0 if w is not a terminal.
func terminalWidth(w io.Writer) int {
	if !isTerminal(w) {
		return 0
	}
	const usual = 80
	size, err := unix.IoctlGetWinsize(int(w.(*os.File).Fd()), unix.TIOCGWINSZ)
	if err != nil || size.Col == 0 {
		return usual
	}
	return int(size.Col)
}

// ifTerminal returns w if it is a terminal, else nil.
func ifTerminal(w io.Writer) io.Writer {
	if isTerminal(w) {
		return w
	}
	return nil
}

// env returns the environment variables.
func (p *Program) env() settings.Environment { return settings.NewEnvironment(p.Environ) }

// warn writes each warning to Stderr.
func (p *Program) warn(warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(p.Stderr, "warning:", warning)
	}
}

// offlineLogger returns the logger of the commands that open a node's data themselves.
func (p *Program) offlineLogger() *slog.Logger {
	return settings.NewLogger(p.Stderr, settings.LogLevel(slog.LevelWarn), settings.LogText)
}

// notifyContext listens for the given signals and returns a child of ctx. When a signal s arrives, the child
// is canceled if ends(s) returns true. A signal that was ignored at startup, like SIGHUP under nohup, remains
// ignored. If the signals include SIGPIPE, writing to a closed output returns an error instead of ending the
// process.
func (p *Program) notifyContext(
	ctx context.Context, ends func(os.Signal) bool, wanted ...os.Signal,
) (context.Context, context.CancelFunc) {
	ctx, end := context.WithCancel(ctx)
	if p.Notify == nil {
		return ctx, end
	}
	signals := make(chan os.Signal, len(wanted))
	for _, s := range wanted {
		if !signal.Ignored(s) {
			p.Notify(signals, s)
		}
	}
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case s := <-signals:
				if ends(s) {
					end()
				}
			}
		}
	}()
	return ctx, end
}

// runner is implemented by every command.
type runner interface {
	Run(ctx context.Context, p *Program) error
}
