// Package backup takes the backups of a running node: on request, and continuously to a
// repository. Package archive defines how they are stored.
//
//	backup.go      Service, and the backups that clients request
//	source.go      what a node provides, and how a snapshot becomes a backup
//	continuous.go  a node's part in the continuous backup, as leader or follower
//	writer.go      writes log runs and full backups to the repository
//	attempts.go    the pause after full backups that a change of the leader has interrupted
package backup

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/permission"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/host"
)

// Config holds the settings of the continuous backup.
type Config struct {
	To       archive.Target // a repository; an empty name disables the continuous backup
	Interval time.Duration  // the time between full backups
	KeepDays int            // how many days backups are kept; zero means forever

	// These fields, if not zero, override the constants of the same names in tests.
	writeInterval, fullRetryDelay time.Duration
}

// retryDelay returns the pause before a failed full backup is retried, whether it was scheduled or requested.
func (c Config) retryDelay() time.Duration {
	return min(c.Interval, cmp.Or(c.fullRetryDelay, fullRetryDelay))
}

// Service takes the backups of one node. Its methods are safe for concurrent use.
type Service struct {
	cfg        Config
	src        *Source
	log        *slog.Logger
	continuous *continuous // nil if the continuous backup is disabled

	// The following fields track the full backup that Start requests.
	start   chan struct{}
	running atomic.Bool
	lastErr atomic.Pointer[error] // why the last attempt has failed, or nil
}

// New returns the service for src. The continuous backup starts with Run.
func New(cfg Config, src *Source, log *slog.Logger) *Service {
	s := &Service{cfg: cfg, src: src, log: log, start: make(chan struct{}, 1)}
	if cfg.To.Name != "" {
		s.continuous = newContinuous(cfg, src, log)
	}
	return s
}

// Run keeps the continuous backup up to date, and takes the full backups that Start requests, until ctx ends. It
// returns at once if the continuous backup is disabled.
func (s *Service) Run(ctx context.Context) {
	if s.continuous == nil {
		return
	}
	var loop sync.WaitGroup
	defer loop.Wait()
	loop.Go(func() { s.continuous.run(ctx) })
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-retry:
			s.request()
		case <-s.start:
			retry = nil
			if !s.saveRequested(ctx) {
				retry = time.After(s.cfg.retryDelay())
			}
		}
	}
}

// Flush writes the entries that this node has applied and the continuous backup lacks. Call it
// after Run has returned.
func (s *Service) Flush(ctx context.Context) {
	if s.continuous != nil {
		s.continuous.flush(ctx)
	}
}

// Progress returns the last known progress of the continuous backup; nil if it is disabled.
func (s *Service) Progress() *Progress {
	if s.continuous == nil {
		return nil
	}
	return s.continuous.progress.Load()
}

// NeedsLeadership reports whether this node is saving a full backup that a change of the leader would cancel.
func (s *Service) NeedsLeadership() bool { return s.continuous != nil && s.continuous.saving.Load() }

// Checks returns the health checks of the continuous backup, if it is enabled.
func (s *Service) Checks() []host.Check {
	if s.continuous == nil {
		return nil
	}
	return s.continuous.checks(s.requestFailure())
}

// Full returns a complete backup of the node's data as of the call or slightly later. The caller must close the
// backup.
func (s *Service) Full(ctx context.Context) (*archive.Backup, error) { return s.src.backup(ctx, nil) }

// Changes is like Full, but omits the data that a repository already holds. The parameter stored lists that
// data.
func (s *Service) Changes(ctx context.Context, stored archive.Stored) (*archive.Backup, error) {
	return s.src.backup(ctx, storedBytes(stored))
}

// maxListed limits how many backups List returns, because it has to read one file for each backup.
const maxListed = 50

// Listing describes the target of the continuous backup.
type Listing struct {
	Target  string          `json:"target"`
	Running bool            `json:"running"`         // this node is taking a requested backup
	Error   string          `json:"error,omitempty"` // why the listing or the requested backup failed
	Backups []archive.Saved `json:"backups"`         // the most recent backups, oldest first
}

func errDisabled() error {
	return fault.New(fault.NotEnabled,
		"this cluster has no continuous backup: start its nodes with BACKUP_TO, or use kissvdb backup TARGET")
}

// List lists the backups in the target of the continuous backup.
func (s *Service) List(ctx context.Context) (*Listing, error) {
	if s.continuous == nil {
		return nil, errDisabled()
	}
	l := &Listing{Target: s.cfg.To.Name, Running: s.running.Load()}
	if !l.Running {
		l.Error = s.requestFailure()
	}
	saved, err := listBackups(ctx, s.cfg.To)
	if err != nil {
		l.Error = permission.Explain(err).Error()
	}
	// A non-nil slice makes an empty list appear as [] in JSON.
	l.Backups = append([]archive.Saved{}, saved...)
	return l, nil
}

func listBackups(ctx context.Context, in archive.Target) ([]archive.Saved, error) {
	repository, err := archive.Open(ctx, in)
	if errors.Is(err, archive.ErrEmpty) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer repository.Close()
	return repository.Saved(ctx, maxListed)
}

// Start requests a full backup to the target of the continuous backup, unless an earlier request to this node is still
// running. If the backup fails, this node warns of that and retries it, until it succeeds or the node stops.
func (s *Service) Start() error {
	if s.continuous == nil {
		return errDisabled()
	}
	s.request()
	return nil
}

func (s *Service) request() {
	if s.running.CompareAndSwap(false, true) {
		s.start <- struct{}{}
	}
}

// requestFailure returns why the last attempt at a requested backup has failed, or an empty string if it has not.
func (s *Service) requestFailure() string {
	if err := s.lastErr.Load(); err != nil {
		return permission.Explain(*err).Error()
	}
	return ""
}

// saveRequested makes one attempt at the requested backup, and reports whether it has succeeded.
func (s *Service) saveRequested(ctx context.Context) bool {
	defer s.running.Store(false)
	repository, err := archive.Create(ctx, s.cfg.To)
	if err == nil {
		err = s.src.save(ctx, repository, func(uint64) {})
		repository.Close()
	}
	if err != nil {
		s.log.Warn("the requested backup failed", "error", err)
		s.lastErr.Store(&err)
		return false
	}
	s.lastErr.Store(nil)
	return true
}
