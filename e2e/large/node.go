package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// node is a KissVDB node in a Docker container.
type node struct {
	url, container, data string

	pid  atomic.Int64
	peak atomic.Int64 // the peak memory use in bytes since the last reset
	stop context.CancelFunc
}

func startNode(ctx context.Context, p *plan) (*node, error) {
	args := []string{"run", "--detach", "--network", "host", "--memory", p.memory, "--memory-swap", p.memory,
		"--env", "BIND_ADDR=127.0.0.1", "--env", fmt.Sprint("PORT=", p.port)}
	id, err := docker(append(append(args, p.options...), p.image)...)
	if err != nil {
		return nil, err
	}
	n := &node{url: fmt.Sprint("http://127.0.0.1:", p.port), container: id}
	watched, stop := context.WithCancel(ctx)
	n.stop = stop
	go n.watch(watched)
	n.data, err = docker("inspect", "--format", "{{range .Mounts}}{{.Source}}{{end}}", id)
	if err == nil {
		err = n.ready(ctx)
	}
	if err != nil {
		return nil, errors.Join(n.withLog(err), n.remove())
	}
	return n, nil
}

// docker runs docker with args and returns its output.
func docker(args ...string) (string, error) {
	out, err := exec.Command("docker", args...).Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("docker %s: %s", args[0], failed.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// ready waits until the node's /readyz succeeds.
func (n *node) ready(ctx context.Context) error {
	pid, err := docker("inspect", "--format", "{{.State.Pid}}", n.container)
	if err != nil {
		return err
	}
	number, err := strconv.ParseInt(pid, 10, 64)
	if err != nil || number == 0 {
		return fmt.Errorf("the node is not running: its pid is %q", pid)
	}
	n.pid.Store(number)
	for ; ; time.Sleep(50 * time.Millisecond) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.url+"/readyz", nil)
		if err != nil {
			return err
		}
		if resp, err := http.DefaultClient.Do(req); err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return nil
			}
		}
		if n.memory() == 0 {
			return errors.New("the node has ended")
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// restart kills the node and waits until it is ready again.
func (n *node) restart(ctx context.Context) error {
	if _, err := docker("kill", n.container); err != nil {
		return err
	}
	n.pid.Store(0)
	n.peak.Store(0)
	if _, err := docker("start", n.container); err != nil {
		return err
	}
	return n.ready(ctx)
}

// uncache removes the node's files from the page cache. Pages that were cached before a restart do
// not count against the limit of the new container, which would give the node additional memory.
func (n *node) uncache() error {
	return filepath.WalkDir(n.data, func(path string, _ fs.DirEntry, err error) error {
		var f *os.File
		if err == nil {
			f, err = os.Open(path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // The node has removed the file.
		}
		if err != nil {
			return err
		}
		durable.Uncache(f)
		return f.Close()
	})
}

// withLog adds the end of the log to an error.
func (n *node) withLog(err error) error {
	state, _ := docker("inspect", "--format", "killed for its memory: {{.State.OOMKilled}}", n.container)
	log, _ := exec.Command("docker", "logs", "--tail", "10", n.container).CombinedOutput()
	return fmt.Errorf("%w\n%s\n%s", err, state, log)
}

func (n *node) remove() error {
	n.stop()
	_, err := docker("rm", "--force", "--volumes", n.container)
	return err
}

// watch samples the memory and records its peak.
func (n *node) watch(ctx context.Context) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for ; ctx.Err() == nil; <-tick.C {
		n.peak.Store(max(n.peak.Load(), n.memory()))
	}
}

// memory returns the node's memory without the page cache, or 0 if it is not running.
func (n *node) memory() int64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.pid.Load()))
	_, rest, _ := bytes.Cut(status, []byte("RssAnon:"))
	line, _, _ := bytes.Cut(rest, []byte("kB"))
	size, _ := strconv.ParseInt(string(bytes.TrimSpace(line)), 10, 64)
	return size << 10
}

// bytesRead returns how many bytes the node has read from the disk, not from the page cache.
func (n *node) bytesRead() int64 {
	counters, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", n.pid.Load()))
	_, rest, _ := strings.Cut(string(counters), "read_bytes: ")
	line, _, _ := strings.Cut(rest, "\n")
	size, _ := strconv.ParseInt(line, 10, 64)
	return size
}

// cpuTime returns the processor time that the node has used.
func (n *node) cpuTime() time.Duration {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.pid.Load()))
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.ParseInt(string(fields[11]), 10, 64)
	system, _ := strconv.ParseInt(string(fields[12]), 10, 64)
	return time.Duration(user+system) * 10 * time.Millisecond
}

// disk returns the size of all files. Hard links count once.
func (n *node) disk() int64 {
	// The error is ignored, because du fails if a file disappears while it runs.
	out, _ := exec.Command("du", "--summarize", "--bytes", n.data).Output()
	size, _, _ := bytes.Cut(out, []byte("\t"))
	bytes, _ := strconv.ParseInt(string(size), 10, 64)
	return bytes
}
