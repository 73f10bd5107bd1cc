package replica

import (
	"math"
	"slices"
	"sync/atomic"

	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
)

// A follower decides by itself whether it serves consumers, and says so in its acknowledgements. The leader sends
// consumers only to one that has said so. They are therefore not passed back and forth, nor sent to a node that lacks
// the setting or the feature.

// noOffer lies above every offset.
const noOffer = math.MaxInt64

// offer is what a leader's Fetch requests know of a follower that has offered to serve consumers.
type offer struct {
	node  int32
	from  atomic.Int64 // its log start, or noOffer while it serves none
	taken atomic.Bool  // a consumer was sent there in this epoch
}

// Redirect reports whether a consumer at a committed offset can be sent to a follower, and if so notes that one was.
func (l *Leader) Redirect(node int32, offset int64) bool {
	if offers := l.offers.Load(); offers != nil {
		for _, o := range *offers {
			if o.node == node && o.from.Load() <= offset {
				o.taken.Store(true)
				return o.from.Load() <= offset // showOffers may have withdrawn it without seeing the note
			}
		}
	}
	return false
}

// admitReaders opens a follower's log to consumers while it is fit for them, and closes it otherwise (R22).
func (m *Manager) admitReaders(p *partition) {
	f := p.follow
	fit := f.phase == streaming && m.view.MayServeReads(p.key, m.cfg.ID) && p.diagnose(nil) == whole
	if fit == f.admits {
		return
	}
	plog.AdmitReaders(p.log, f.epoch, fit)

	// An offer has the leader send every high watermark at once, which would slow the coordinators down.
	t := m.view.TopicByID(p.tp.Topic)
	offers := fit && m.cfg.RackReads && t != nil && !t.Internal
	if offers != f.offers {
		f.durable = unknown // so that it acknowledges again
	}
	f.admits, f.offers = fit, offers
}

// showOffers publishes which followers serve consumers, and recalls the consumers of those that are fenced.
func (m *Manager) showOffers(p *partition) {
	for _, f := range p.lead.followers {
		if f.offer == nil && f.offers {
			f.offer = p.lead.shown.addOffer(f.node.id)
		}

		switch {
		case f.offer == nil:
		case f.offers && f.reachable():
			f.offer.from.Store(f.start)
		default:
			f.offer.from.Store(noOffer)
			if !f.node.live && f.offer.taken.Load() {
				m.recallReaders(p)
			}
		}
	}
}

func (l *Leader) addOffer(node int32) *offer {
	o := &offer{node: node}
	o.from.Store(noOffer)

	all := []*offer{o}
	if old := l.offers.Load(); old != nil {
		all = slices.Concat(*old, all)
	}
	l.offers.Store(&all)
	return o
}

// recallReaders hands the leadership over. To leave a follower that does not respond, franz-go needs a new leader
// epoch, and librdkafka another leader.
func (m *Manager) recallReaders(p *partition) {
	t := p.lead
	if t.recalling {
		return
	}

	t.recalling = true
	m.cfg.Agent.Resign(p.tp, t.shown.Epoch, cluster.Renew, func(err error) {
		if err != nil {
			m.call(func() {
				t.recalling = false
				m.wakeAt(p, m.now+retryMax)
			})
		}
	})
}
