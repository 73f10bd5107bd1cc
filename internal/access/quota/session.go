package quota

import (
	"math"
	"sync"
	"time"
)

// Session is the quotas of one connection. Any goroutine may call its methods.
type Session struct {
	l *Limiter
	// advisory: the connection is charged and told its throttle time, but its client does the waiting.
	advisory bool

	// Throttled, if set before the first use, is told of each wait. It must not call the session.
	Throttled func(clientID string, k Kind, wait time.Duration)

	mu         sync.Mutex
	client     Client
	generation uint64
	accounts   [Connections]*account // nil: no quota
	mutes      [Connections]ticket   // what the next request waits for
	counted    [Connections]time.Duration
	heldUntil  time.Duration

	reserved   float64 // bytes that a throttled Fetch has left for the next one
	reservedIn *account

	began, allowance time.Duration // of the request that is being timed; allowance 0: none
	paused           time.Duration // the allowance between Pause and Resume
}

// NewSession returns the session of a connection. An advisory one never waits.
func (l *Limiter) NewSession(advisory bool) *Session {
	return &Session{l: l, advisory: advisory, generation: math.MaxUint64}
}

// Identify says whose the next request is, and reports whether a quota applies to it or the connection is still muted.
func (s *Session) Identify(user string, id []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	id = shortID(id)
	if s.client.User != user || s.client.ID != string(id) {
		s.client = Client{User: user, ID: string(id)}
		s.generation = math.MaxUint64 // so that refresh looks the accounts up
	}

	s.refresh()
	if s.accounts != [Connections]*account{} {
		return true
	}
	return s.mutes != [Connections]ticket{}
}

// refresh finds the client's accounts, if they may have changed; under mu.
func (s *Session) refresh() {
	if now := s.l.generation.Load(); now != s.generation {
		s.generation = now
		for k := range Connections {
			s.accounts[k] = s.l.accountOf(k, s.client)
		}
	}
}

// mute makes the next request wait for a ticket, and returns for how long; under mu.
func (s *Session) mute(t ticket, now time.Duration) time.Duration {
	k, left := t.a.kind, t.left(now)
	if left == 0 {
		return 0
	}

	if !s.advisory {
		s.mutes[k] = t
	}
	// A request is muted at its start and again with its response: what it adds counts once.
	if fresh := now + left - max(now, s.counted[k]); fresh >= time.Microsecond {
		s.l.count(t.a, fresh, now+left)
		if s.Throttled != nil {
			s.Throttled(s.client.ID, k, left)
		}
	}
	s.counted[k] = now + left
	s.heldUntil = max(s.heldUntil, now+left)
	return left
}

func longest(tickets []ticket, now time.Duration) (left time.Duration) {
	for _, t := range tickets {
		left = max(left, t.left(now))
	}
	return left
}

// Admit returns when the next request may be read; false if cancel was closed first. produced is its size if it is a
// Produce, else 0.
//
// A Produce also waits until what other connections have sent before it is paid for, so a client gains nothing by
// opening more. That wait ends after the span of the window, before a client would give up and send the request again.
func (s *Session) Admit(produced int, cancel <-chan struct{}) bool {
	s.mu.Lock()
	now := s.l.cfg.Clock.Mono()

	// waits has the mute of each kind, and in its last place the debt that was there before this Produce.
	var waits [Connections + 1]ticket
	copy(waits[:], s.mutes[:])
	s.mutes = [Connections]ticket{}
	muted := longest(waits[:], now)

	a := s.accounts[Produce]
	charged := a != nil && produced > 0
	turn := now
	if charged {
		before, after, _ := a.charge(float64(produced), now, waitMax)
		s.mute(after, now)
		if !s.advisory {
			waits[Connections] = before.endingBy(now + muted + a.window.Span())
			turn = a.pace(float64(produced), now)
		}
	}
	s.mu.Unlock()

	admitted := s.l.wait(func(now time.Duration) time.Duration { return max(longest(waits[:], now), turn-now) }, cancel)
	if charged && !admitted { // the request is never read, so its bytes are refunded
		a.charge(-float64(produced), s.l.cfg.Clock.Mono(), waitMax)
	}
	return admitted
}

// HeldUntil is when the last throttle ends or has ended. Up to then the connection is not idle.
func (s *Session) HeldUntil() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.heldUntil
}

// Begin starts to charge the time of a request, up to an allowance. Called again, it drops the time since.
func (s *Session) Begin(allowance time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.accounts[Request]; a != nil {
		s.began, s.allowance = s.l.cfg.Clock.Mono(), min(allowance, a.window.Size)
	}
}

// End charges the rest of the time that Begin has started to count.
func (s *Session) End() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.allowance > 0 {
		s.lap(s.l.cfg.Clock.Mono())
		s.allowance = 0
	}
}

// Pause stops charging the time of a request until Resume, while the node waits. A nil Session does nothing.
func (s *Session) Pause() {
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.lap(s.l.cfg.Clock.Mono())
		s.allowance, s.paused = 0, s.allowance
	}
}

// Resume goes on charging the time of a request after Pause.
func (s *Session) Resume() {
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.began, s.allowance = s.l.cfg.Clock.Mono(), s.paused
	}
}

// lap charges the time that the request has taken so far; under mu.
func (s *Session) lap(now time.Duration) {
	if a := s.accounts[Request]; a != nil && s.allowance > 0 {
		took := min(now-s.began, s.allowance)
		s.began = now
		s.allowance -= took
		_, after, _ := a.charge(100*took.Seconds(), now, waitMax)
		s.mute(after.endingBy(now+a.window.Size), now) // as in Kafka, so that heartbeats get through
	}
}

// Throttle returns the throttle time of a response that is about to leave, and mutes the connection for it.
func (s *Session) Throttle(ofProduce bool) (ms int32) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := s.l.cfg.Clock.Mono()
	s.lap(now)
	left := longest(s.mutes[:], now)
	if a := s.accounts[Produce]; a != nil && ofProduce {
		left = max(left, s.mute(a.debt(now), now))
	}
	if a := s.accounts[Request]; a != nil {
		left = max(left, s.mute(a.debt(now).endingBy(now+a.window.Size), now))
	}
	return millis(left)
}

func millis(d time.Duration) int32 { return int32((d + time.Millisecond - 1) / time.Millisecond) }

// FetchLimit returns how many bytes a Fetch may read, at most limit: half a window's quota, so that a response neither
// overshoots much nor is followed by a long pause.
func (s *Session) FetchLimit(limit int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.accounts[Fetch]
	if a == nil {
		return limit
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.rate == 0 {
		return limit
	}
	return int(min(float64(limit), max(a.burst()/2, 1)))
}

// Fetched charges the bytes that a Fetch has read, and reports whether they may be sent. If not, the response is to be
// empty, and the bytes are reserved for the connection's next Fetch: connections take turns in the order of asking. ms
// is the throttle time for the bytes.
func (s *Session) Fetched(bytes int) (send bool, ms int32) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.refresh() // the Fetch may have been parked for minutes
	a, now := s.accounts[Fetch], s.l.cfg.Clock.Mono()

	// A connection that has waited for its reserved bytes may send now, whatever others have used since.
	hadTurn := s.reservedIn == a
	s.refund(now)
	if a == nil || bytes == 0 {
		return true, 0
	}

	before, after, _ := a.charge(float64(bytes), now, waitMax)
	if s.advisory {
		return true, millis(s.mute(after, now))
	}
	if hadTurn {
		return true, 0
	}

	left := s.mute(before, now)
	if left > 0 {
		s.reserved, s.reservedIn = float64(bytes), a
	}
	return left == 0, millis(left)
}

// refund gives back what is reserved; under mu.
func (s *Session) refund(now time.Duration) {
	if s.reservedIn != nil {
		s.reservedIn.charge(-s.reserved, now, waitMax)
		s.reserved, s.reservedIn = 0, nil
	}
}

// Close ends the session.
func (s *Session) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refund(s.l.cfg.Clock.Mono())
}

// Mutate charges partitions that are to be created or deleted (KIP-599). A strict request is rejected, with false,
// while the quota is overdrawn; any other goes through and mutes the connection. A nil Session allows everything.
func (s *Session) Mutate(partitions int, strict bool) bool {
	if s == nil {
		return true
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	a, now := s.accounts[Mutation], s.l.cfg.Clock.Mono()
	if a == nil {
		return true
	}

	patience := waitMax
	if strict {
		patience = 0
	}

	_, after, ok := a.charge(float64(partitions), now, patience)

	// A strict request that is accepted may overdraw the quota without a wait: the next one is rejected for it.
	if !ok || !strict {
		s.mute(after, now)
	}
	return ok
}
