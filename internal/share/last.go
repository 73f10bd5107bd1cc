package share

// A record that ends its worker's process fails every other job of that process too. These return together, and would
// reach the delivery limit together. So a worker that runs several jobs tells its Load with each fetch:
//
//   - An Idle one gets a last delivery by itself, and takes nothing else until that has ended.
//   - A Busy one never gets one. If it hears that one waits, it lets its jobs end and asks again.
//
// The worker cannot simply give a last delivery back, because it may die before it does.

// Load says whether a worker has jobs running.
type Load int8

// The loads.
const (
	UnknownLoad Load = iota // the worker does not tell, and gets last deliveries at any time
	Idle
	Busy
)

// Last is what a worker that tells its Load hears of the last deliveries in a partition.
type Last int8

// The values of Last.
const (
	NoLast      Last = iota
	LastGranted      // the only record that was granted has its last delivery
	LastWaits        // a record waits for an Idle worker
)

// isLast reports whether a worker with this load must have an available run alone, as a failure would give it up.
func (s *Settings) isLast(r *run, load Load) bool {
	return load != UnknownLoad && !s.keeps() && r.tries() >= s.DeliveryLimit-1
}

// comesAlone reports whether an available run gets a response for itself, whichever worker asks. As in Kafka, a limit
// of 2 is exempt.
func (s *Settings) comesAlone(r *run) bool {
	return s.DeliveryLimit > 2 && r.tries() >= s.DeliveryLimit-1
}
