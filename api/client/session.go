package client

import "sync"

// A session tracks the highest offset seen, which later reads must reflect. Calls are combined into shared
// requests only within a session.
type session struct {
	mu      sync.Mutex
	cluster string // id of the cluster that offset belongs to
	offset  uint64

	combiners combiners
}

func newSession(offset uint64) *session { return &session{offset: offset, combiners: newCombiners()} }

// observe records the offset of a response. If the response comes from a different cluster, for example
// after a restore from a backup, the session forgets its earlier offset.
func (s *session) observe(cluster string, offset uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cluster != "" && cluster != s.cluster {
		if s.cluster != "" {
			s.offset = 0
		}
		s.cluster = cluster
	}
	s.offset = max(s.offset, offset)
}

func (s *session) highest() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.offset
}

func (s *session) clusterID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cluster
}
