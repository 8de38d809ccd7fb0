package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"sync/atomic"
	"syscall"

	"github.com/kissvdb/kissvdb/e2e/harness/disk"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// nodeEnv is the environment variable that makes this program run a node. Its value is a nodeConfig in
// JSON.
const nodeEnv = "KISSVDB_CHAOS_NODE"

// processes is the platform that runs each node as a process, over TCP and in real time.
type processes struct{}

func (processes) addresses(n int) ([]string, error) {
	// The ports stay reserved until this process exits.
	first, _, err := ports.Claim(n)
	return ports.List(first, n), err
}

func (processes) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (processes) mount(dir string) (*disk.Disk, error) { return disk.Open(dir) }

func (processes) restored() {}

func (processes) start(config nodeConfig, env environment, log *os.File) (instance, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(config)
	if err != nil {
		return nil, err
	}
	p := &process{cmd: exec.Command(program), logPath: log.Name()}
	// As in the container image, the node has no directory for temporary files.
	p.cmd.Env = append(os.Environ(), nodeEnv+"="+string(text), "TMPDIR=/nonexistent", "SQLITE_TMPDIR=/nonexistent")
	p.cmd.Stdout, p.cmd.Stderr = log, log
	if p.stdin, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	p.configure(env)
	return p, nil
}

// process is a node instance in a child process, which executes runProcess.
type process struct {
	cmd     *exec.Cmd
	stdin   io.Writer
	logPath string
}

func (p *process) signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

func (p *process) configure(env environment) {
	_ = json.NewEncoder(p.stdin).Encode(env) // the process may be down
}

func (p *process) wait() error {
	err := p.cmd.Wait()
	status := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	if status.Signaled() && status.Signal() == syscall.SIGTERM {
		// The signal arrived before the process had installed its handler.
		return nil
	}
	if status.ExitStatus() == 1 {
		// The process prints the error of runProcess just before it exits.
		return fmt.Errorf("%w: %s", err, lastLine(p.logPath))
	}
	return err
}

// lastLine returns the last line of a text file, or the reason why the file cannot be read.
func lastLine(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	text = bytes.TrimSpace(text)
	return string(text[bytes.LastIndexByte(text, '\n')+1:])
}

// runProcess runs a node in this process, with the JSON nodeConfig in text. It reads updates of the
// environment from the reader, and exits at EOF, so that no node outlives the parent process.
func runProcess(text string, in io.Reader, log io.Writer) error {
	var c nodeConfig
	if err := json.Unmarshal([]byte(text), &c); err != nil {
		return err
	}
	testenv.ThrottleSysmon()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	links := newLinks(c.Peers, processes{}.dial)
	var capacity atomic.Uint64
	capacity.Store(ampleSpace)
	go func() {
		for decoder := json.NewDecoder(in); ; {
			var env environment
			if decoder.Decode(&env) != nil {
				os.Exit(1)
			}
			links.set(env.Links)
			capacity.Store(env.Capacity)
		}
	}()
	s, err := newServer(c, log, capacity.Load)
	if err != nil {
		return err
	}
	s.hooks.Dial = links.dialer(ports.Pair)
	return s.run(ctx, context.Background())
}
