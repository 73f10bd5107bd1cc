package replica

import (
	"errors"
	"slices"
	"sync"

	"sekali/internal/cluster"
	"sekali/internal/cluster/heal"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// fault is why a copy has to be replaced.
type fault int

const (
	whole      fault = iota
	outrun           // its leader cannot continue it (R13)
	damaged          // it serves, but not all of its batches
	unreadable       // it does not serve, but may be the best there is
	missing
)

func (f fault) String() string {
	return [...]string{"whole", "its leader cannot continue it", "damaged", "unreadable", "missing"}[f]
}

// copyState is where a partition stands in replacing its copy.
type copyState struct {
	outrun   bool
	hopeless bool // it is not going to open
	corrupt  bool // an image of it met damage
	crowding bool // the disk has no room for an image beside it
	sampled  bool // an image has arrived whole since, and was thrown away: its leader has every record
	released bool // the node has given the copy up (T2), and acknowledged nothing since
	retry    backoff
	diverged int64 // from where its leader lacks its committed records; nowhere: that is not known
}

// copies is the replacements that are under way or wait for their turn.
type copies struct {
	discards   []*partition
	discarding bool
	queued     []*partition // whose fetch has not begun
	fetching   int
	attempts   sync.Map // of attempts, by followerKey; any goroutine may read it
}

// diagnose returns the fault of a copy, given why its log does not serve.
func (p *partition) diagnose(err error) fault {
	switch {
	case errors.Is(err, store.ErrLost) && errors.Is(err, store.ErrMissing):
		return missing
	case errors.Is(err, store.ErrLost):
		return unreadable
	case p.log == nil:
		return whole
	case (p.log.Damaged() || p.copy.corrupt) && err != nil:
		return unreadable
	case p.log.Damaged() || p.copy.corrupt:
		return damaged
	case p.copy.outrun:
		return outrun
	}
	return whole
}

// tendCopy takes the next step towards a whole copy, and reports whether the present one may have a role meanwhile.
// Nothing is discarded or replaced before the node has left the ISR and raised the leader epoch, and nothing is
// acknowledged in between (R6).
func (m *Manager) tendCopy(p *partition, err error) (usable bool) {
	c, self := &p.copy, m.cfg.ID
	m.forgetAttempts(p, false)
	if p.key.InISR(self) {
		c.released = false // an unclean election has called on it
	}
	if p.key.Leader == self {
		c.outrun = false
	}

	if p.log != nil && err == nil && m.cfg.Heal.Enabled() {
		p.log.CheckLastEpoch(p.key.LeaderEpoch)
		if p.log.Err() != nil {
			return false // the log reports that it is down
		}
	}

	f, verdict := p.diagnose(err), heal.Replace
	if (f == damaged || f == unreadable) && !c.corrupt {
		verdict = m.cfg.Heal.Verdict(p.place)
	}
	c.hopeless = f >= unreadable && (verdict == heal.Replace || c.released)
	if f == outrun && p.key.Adds(self) && !p.key.InISR(self) && p.log.Offsets().End == 0 {
		c.released = true // it has nothing to give up, and another epoch would fail the leader's waiters
	}

	// A fetch ends if the copy is called on again, or has turned out to be sound. Until then the copy has no role.
	if p.fetch != nil {
		sound := f == whole && err == nil
		if !c.released || sound {
			m.cancelFetch(p)
		}
		if p.fetch != nil {
			return false
		}
	}

	// The copy is given up only when no case below applies. It keeps its role while the healer works on it, and while
	// nothing better is known to exist.
	switch {
	case f == whole:
		c.crowding, c.sampled = false, false
		return true
	case c.released:
		m.replace(p, f)
		return false
	case verdict == heal.Healing:
		return true
	case verdict == heal.Stuck, f == damaged && !otherSoundLeader(p.key, self):
		if p.key.Leader == self || !slices.Contains(p.key.Damaged, self) {
			m.resignFrom(p, cluster.Damaged, "its log is damaged")
		}
		return true
	case !m.mayRetry(p, &c.retry):
		c.outrun = false // the leader will say so again
		return f <= damaged
	}

	m.endRole(p)
	m.giveUp(p, f)
	return false
}

// otherSoundLeader reports whether another node leads, whose copy is not known to be damaged. The partition can then
// do without this node's copy.
func otherSoundLeader(key *cluster.Partition, node int32) bool {
	return key.Leader != cluster.NoNode && key.Leader != node && !slices.Contains(key.Damaged, key.Leader)
}

func (m *Manager) giveUp(p *partition, f fault) {
	if p.copy.retry.pause == 0 {
		m.warn("replica has to be replaced", p, "reason", f.String())
	}

	p.busy = true
	m.cfg.Agent.GiveUp(p.tp, f == missing, func(err error) {
		m.call(func() {
			p.copy.released = err == nil
			if errors.Is(err, cluster.ErrLastCopy) && p.log == nil && !p.dropped {
				m.keep(p)
				return
			}
			m.resume(p, err)
		})
	})
}

// keep opens a lost copy as it is, for there is no better one.
// The mark in the key stays until the copy is verified.
func (m *Manager) keep(p *partition) {
	if !m.cfg.Heal.Enabled() {
		m.openAsItIs(p)
		return
	}

	const noEpoch = -1 // so that no term ends
	m.cfg.Agent.Resign(p.tp, noEpoch, cluster.Damaged, func(error) {
		m.call(func() {
			if !m.stopped() {
				m.openAsItIs(p)
			}
		})
	})
}

func (m *Manager) openAsItIs(p *partition) {
	m.beside(&m.cuts, func() error { return m.cfg.Store.Keep(p.place) }, func(err error) {
		if err != nil && p.copy.retry.pause == 0 {
			m.log.Error("the last in-sync copy of a partition does not open; it stays offline",
				"partition", p.place.String(), "error", err)
		}
		m.resume(p, err)
	})
}

// resume goes on with a partition after a step of replacing its copy; after a failure, with a pause.
func (m *Manager) resume(p *partition, err error) {
	p.busy = false
	if err != nil {
		p.copy.retry.fail(m.now, troubleMin, troubleMax)
	} else {
		p.copy.retry = backoff{}
	}
	m.assign(p.tp)
}

// replace replaces a copy that was given up. Where nothing is left of it, an empty log takes its place and follows,
// which costs one flush for any number of partitions. Any other stays until an image has arrived whole, for
// it may have the last good version of a batch; without room for both, the image is fetched once just to see that.
func (m *Manager) replace(p *partition, f fault) {
	switch {
	case !m.mayRetry(p, &p.copy.retry):
	case f == missing || p.copy.sampled:
		p.busy = true
		p.copy.crowding, p.copy.sampled = false, false
		m.copies.discards = append(m.copies.discards, p)
	default:
		p.fetch = newFetch(p.copy.crowding)
		m.count.seeding.Add(1)
	}
}

// replaceCopies starts the replacements that wait.
func (m *Manager) replaceCopies() {
	c := &m.copies

	// Waiting fetches take the free places. Each counts itself in fetching only at its next step, so n counts ahead.
	for n := c.fetching; n < fetchesMax && len(c.queued) > 0; c.queued = c.queued[1:] {
		if p := c.queued[0]; p.fetch != nil && p.fetch.queued {
			p.fetch.queued = false
			m.touch(p)
			n++
		}
	}

	// All copies that wait to be discarded go in one call, so that they share its flush.
	if c.discarding || len(c.discards) == 0 {
		return
	}

	list := c.discards
	places := make([]store.TP, len(list))
	for i, p := range list {
		places[i] = p.place
	}

	c.discarding, c.discards = true, nil
	m.beside(&m.cuts, func() error { return m.cfg.Store.Discard(places...) }, func(err error) {
		c.discarding = false
		if err != nil {
			m.log.Error("cannot lay empty replicas in place of lost ones", "error", err)
		}
		for _, p := range list {
			m.resume(p, err)
		}
	})
}

// seeded takes the outcome of a fetch.
func (m *Manager) seeded(p *partition, err error) {
	m.copies.fetching--
	sample := p.fetch.sample

	if f := p.fetch; plog.Corrupt(err) || errors.Is(err, errImage) {
		m.blameLeader(p, f.from, f.epoch, f.session)
	}
	m.endFetch(p)

	switch {
	case p.dropped:
		return
	case err == nil && sample:
		p.copy.sampled = true
	case err == nil:
		m.count.seeds.Add(1)
		m.log.Info("replica was seeded", "partition", p.place.String())
	case vfs.IsNoSpace(err) || errors.Is(err, plog.ErrFull):
		// If an old copy takes up room, the next image is only a sample: see replace.
		p.copy.crowding = p.log == nil || p.log.Offsets().End > 0
		fallthrough
	default:
		m.warn("seeding failed and will be repeated", p, "error", err)
	}
	m.resume(p, err)
}
