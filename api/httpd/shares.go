package httpd

import "container/list"

// reserveDivisor divides the client connections for those that tokens leave to the API key.
const reserveDivisor = 16

// shares is the busy connections of each bearer of a token. One with HTTP/2 belongs to the first bearer
// that uses it. It is guarded by limiter.mu.
type shares struct {
	byBearer map[string]*list.List // of *slot, oldest first; never empty
	total    int
}

// holding is the place of a slot in shares. The zero value is none.
type holding struct {
	bearer  string
	element *list.Element
}

func (h *shares) add(s *slot, bearer string) {
	if h.byBearer == nil {
		h.byBearer = map[string]*list.List{}
	}
	if h.byBearer[bearer] == nil {
		h.byBearer[bearer] = list.New()
	}
	s.holding = holding{bearer, h.byBearer[bearer].PushBack(s)}
	h.total++
}

// remove undoes add, if that was called.
func (h *shares) remove(s *slot) {
	if s.holding.element == nil {
		return
	}
	slots := h.byBearer[s.holding.bearer]
	slots.Remove(s.holding.element)
	if slots.Len() == 0 {
		delete(h.byBearer, s.holding.bearer)
	}
	s.holding = holding{}
	h.total--
}

func (h *shares) count(bearer string) int {
	if slots := h.byBearer[bearer]; slots != nil {
		return slots.Len()
	}
	return 0
}

// newestOfLargest returns the newest slot of the bearer that has the most, if those are more than n.
func (h *shares) newestOfLargest(n int) (newest *slot) {
	for _, slots := range h.byBearer {
		if slots.Len() > n {
			n, newest = slots.Len(), slots.Back().Value.(*slot)
		}
	}
	return newest
}

// claim is Claim. The caller closes the victim, if there is one.
func (l *limiter) claim(s *slot, bearer string) (victim *slot, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.released.Load() || s.holding.element != nil {
		return nil, true
	}
	isToken := bearer != ""
	tokensAreFull := l.shares.total >= max(l.maxClients-max(l.maxClients/reserveDivisor, 1), 1)
	if s.spare.Load() || isToken && tokensAreFull {
		has := l.shares.count(bearer)
		if !isToken {
			has = l.clients - l.shares.total
		}
		if victim = l.shares.newestOfLargest(has + 1); victim == nil {
			return nil, false
		}
		l.releaseLocked(victim)
	}
	if s.spare.Load() {
		l.promote(s)
	}
	if isToken {
		l.shares.add(s, bearer)
	}
	return victim, true
}
