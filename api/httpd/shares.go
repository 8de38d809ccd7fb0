package httpd

import "container/list"

// reserveDivisor determines the fraction of the client connections, 1/16, that is reserved for the API key
// and cannot be used by tokens.
const reserveDivisor = 16

// shares tracks the busy connections of each token holder. An HTTP/2 connection is attributed to the first
// holder that uses it. shares is guarded by limiter.mu.
type shares struct {
	// byBearer holds a non-empty list of *slot for each token holder, oldest first.
	byBearer map[string]*list.List
	total    int
}

// holding records which token holder a connection is attributed to, and the connection's element in
// shares.byBearer. The zero value means that the connection is not attributed to any holder.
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

// remove removes s from the list of its token holder. It does nothing if s is not listed.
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

// newestOfLargest returns the newest slot of the token holder with the most slots. It returns nil if no
// holder has more than n slots.
func (h *shares) newestOfLargest(n int) (newest *slot) {
	for _, slots := range h.byBearer {
		if slots.Len() > n {
			n, newest = slots.Len(), slots.Back().Value.(*slot)
		}
	}
	return newest
}

// claim implements Claim. If victim is not nil, the caller must close its connection.
func (l *limiter) claim(s *slot, bearer string) (victim *slot, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.released.Load() || s.holding.element != nil {
		return nil, true
	}
	isToken := bearer != ""
	tokensAreFull := l.shares.total >= max(l.maxClients-max(l.maxClients/reserveDivisor, 1), 1)
	exceedsShares := isToken && tokensAreFull
	if s.spare.Load() && !exceedsShares {
		victim = l.strangers.victim()
	}
	if victim == nil && (s.spare.Load() || exceedsShares) {
		has := l.shares.count(bearer)
		if !isToken {
			has = l.clients - l.shares.total
		}
		if victim = l.shares.newestOfLargest(has + 1); victim == nil {
			return nil, false
		}
	}
	if victim != nil {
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
