package broker

import (
	"math"
	"sync"
	"time"
)

// acceptRate spaces new connections to max.connection.creation.rate (KIP-612). Any goroutine may call it.
type acceptRate struct {
	mu   sync.Mutex
	busy time.Duration // the reading of the monotonic clock up to which the rate is used
}

// delay counts one connection and returns how long it must wait. A second's worth may come at once. As in Kafka no
// connection waits for more than a second, so a rate of 0 admits one a second.
func (r *acceptRate) delay(now time.Duration, perSecond int) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()

	// busy lags at most a second behind now, which is the burst that a quiet time earns.
	r.busy = max(r.busy, now-time.Second) + time.Second/time.Duration(max(perSecond, 1))
	return min(max(r.busy-now, 0), time.Second)
}

// paceAccept holds an acceptor back while connections come faster than allowed, or until the server stops.
func (s *Server) paceAccept() {
	if conf := s.settings.Current(); conf.AcceptRate() < math.MaxInt32 {
		if d := s.acceptRate.delay(s.clk.Mono(), conf.AcceptRate()); d > 0 {
			s.sleep(d)
		}
	}
}
