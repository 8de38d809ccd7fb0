package backup

import (
	"context"
	"time"
)

// Eager returns a copy of c that writes the log to the backup four times per second, and retries a failed
// full backup as often.
func (c Config) Eager() Config {
	c.writeInterval, c.fullRetryDelay = time.Second/4, time.Second/4
	return c
}

// Log returns the log that s reads.
func (s *Service) Log() Log { return s.src.Log }

// Prune removes old backups, as the leader does after a full backup.
func (s *Service) Prune(ctx context.Context) {
	(&writer{cfg: s.cfg, log: s.log, cluster: s.src.Status().Cluster}).prune(ctx)
}
