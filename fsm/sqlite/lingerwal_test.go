package sqlite

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
)

// TestLingeringStreamYieldsWAL covers the needs for the WAL that arise although the disk is not nearly full.
func TestLingeringStreamYieldsWAL(t *testing.T) {
	for name, need := range map[string]func(context.Context, *Store) error{
		"a committed statement lacks room": func(_ context.Context, s *Store) error { return s.WAL.empty(s.w) },
		"a statement starts over": func(ctx context.Context, s *Store) error {
			return s.WAL.drain(ctx, s.w)
		},
		"the WAL is too long": func(_ context.Context, s *Store) error {
			s.Usage.CountWAL(dbfile.MaxPinnedPages + 1)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				s, err := Open(Config{Path: filepath.Join(t.TempDir(), "test.db"), Open: true})
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close()
				r, err := s.Queries.Reader(ctx)
				if err != nil {
					t.Fatal(err)
				}
				defer r.Close()
				reason := make(chan error)
				go func() { reason <- s.Queries.Linger(ctx, r) }()
				synctest.Wait()
				if err := need(ctx, s); err != nil {
					t.Error(err)
				}
				if err := <-reason; !errors.Is(err, errSpaceNeeded) {
					t.Errorf("Linger returns %v", err)
				}
			})
		})
	}
}
