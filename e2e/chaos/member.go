package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// member is a node of the cluster, across its restarts. Only configure, link and reaches are safe for
// concurrent use.
type member struct {
	*harness.Client
	platform platform
	// config holds the settings for the node's next start.
	config nodeConfig
	log    *os.File

	done chan struct{} // closed when the instance has exited
	// err is the instance's exit error. It is valid once done is closed.
	err error

	// mu guards the fields below.
	mu          sync.Mutex
	instance    instance
	environment environment
}

var errExited = errors.New("has exited unexpectedly")

func (p *member) start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	instance, err := p.platform.start(p.config, p.environment, p.log)
	if err != nil {
		return err
	}
	done := make(chan struct{})
	p.instance, p.done = instance, done
	go func() {
		p.err = instance.wait()
		close(done)
	}()
	return nil
}

// configure changes the node's environment. The change persists across restarts.
func (p *member) configure(change func(*environment)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.environment)
	p.instance.configure(p.environment)
}

// link changes the state of the link from p to another member.
func (p *member) link(to *member, change func(*link)) {
	p.configure(func(env *environment) {
		l := env.Links[to.config.ID]
		change(&l)
		env.Links[to.config.ID] = l
	})
}

// reaches reports whether the network lets p open connections to another member.
func (p *member) reaches(to *member) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.environment.Links[to.config.ID]
	return !l.Cut && !l.Refused
}

// String returns the node's id.
func (p *member) String() string { return p.config.ID }

// transient reports whether the cluster removes p when p stops answering.
func (p *member) transient() bool {
	_, _, permanent := p.config.membership()
	return p.config.Tuning.Elastic && !slices.Contains(permanent, p.config.ID)
}

func (p *member) up() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

func (p *member) exitError() error { return fmt.Errorf("%s %w: %w", p.config.ID, errExited, p.err) }

func (p *member) signal(s syscall.Signal) error {
	if !p.up() {
		return p.exitError()
	}
	return p.instance.signal(s)
}

// kill ends the node at once and waits for its exit.
func (p *member) kill() error {
	err := p.signal(syscall.SIGKILL)
	<-p.done
	return err
}

// killIfUp kills the node unless it has already exited.
func (p *member) killIfUp() { _ = p.kill() }

// stop shuts the node down and waits for its exit.
func (p *member) stop() error {
	if err := p.signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-p.done:
		if p.err != nil {
			return fmt.Errorf("shutdown of %s: %w", p.config.ID, p.err)
		}
		return nil
	case <-time.After(recoveryTimeout):
		return errors.Join(fmt.Errorf("%s did not exit within %s", p.config.ID, recoveryTimeout), p.kill())
	}
}

// wipe removes the data of a node that is down.
func (p *member) wipe() error { return os.RemoveAll(p.config.Dir) }

// release closes the client and the log file of a node that will not start again.
func (p *member) release() {
	p.Client.Close()
	p.log.Close()
}

// ready returns an error unless the node is ready.
func (p *member) ready(ctx context.Context) error {
	if ok, why := p.Ready(ctx); !ok {
		return errors.New(why)
	}
	return nil
}

// healthy returns an error unless the node is ready and sees all members as reachable voters.
func (p *member) healthy(ctx context.Context) error {
	if err := p.ready(ctx); err != nil {
		return err
	}
	view, err := p.Cluster(ctx)
	if err != nil {
		return err
	}
	for _, m := range view.Members {
		if !m.Voter || !m.Reachable {
			return fmt.Errorf("a member is not a reachable voter: %+v", m)
		}
	}
	return nil
}

// metric returns the value of a metric without labels.
func (p *member) metric(ctx context.Context, name string) (float64, error) {
	resp, err := p.RoundTrip(ctx, http.MethodGet, "/v1/metrics", nil)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if value, ok := strings.CutPrefix(lines.Text(), name+" "); ok {
			return strconv.ParseFloat(value, 64)
		}
	}
	return 0, fmt.Errorf("%s does not report %s", p, name)
}

// waitStarted waits until the node has opened its data and answers requests. It need not have reached any peer.
func (p *member) waitStarted() error {
	return eventually(recoveryTimeout, p.config.ID+" to start", func(ctx context.Context) error {
		if !p.up() {
			return p.exitError()
		}
		_, err := p.Do(ctx, http.MethodGet, "/livez", nil, nil)
		return err
	})
}

// waitClockSaved waits until the node has saved a trusted time in its CLOCK file. After that, it can safely
// restart with a wrong wall clock.
func (p *member) waitClockSaved() error {
	return eventually(recoveryTimeout, p.config.ID+" to save its clock", func(context.Context) error {
		saved, err := os.ReadFile(filepath.Join(p.config.Dir, "CLOCK"))
		if err == nil && !bytes.Contains(saved, []byte(`"Sure":true`)) {
			err = fmt.Errorf("it has saved %s", saved)
		}
		return err
	})
}

// request repeats a request until it succeeds.
func (p *member) request(method, path string, body any) error {
	return eventually(recoveryTimeout, method+" "+path, func(ctx context.Context) error {
		_, err := p.Do(ctx, method, path, body, nil)
		return err
	})
}

// downloadBackup downloads a backup, which makes the node take a snapshot. It ignores errors, because
// faults may interrupt the download.
func (p *member) downloadBackup() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, _ = p.Do(ctx, http.MethodGet, "/v1/backup", nil, nil)
}
