package queues

import (
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"sekali/internal/share"
)

// A worker is late when a lock of its expires, and when it claims a record whose lock has expired. The second matters
// because a worker that has taken far too much loses all its locks at one moment, and works on them for long after.
//
// Being late counts as a strike once in each lock's duration. So a crash is one strike, and a long pause two.
const (
	strikesReported = 3
	strikesLast     = 60 // durations of a lock

	takersMax   = 512 // of a shard
	expiredMax  = 256 // of a shard
	clientIDMax = 256 // bytes
)

// ExpiredLocks reports a worker that is late again and again.
type ExpiredLocks struct {
	Group, Topic   string
	ClientID, Host string
	Records        int64 // whose locks have expired since the previous report
	Lock           time.Duration
}

// lateWorkers finds such workers among those of one shard. It knows them by group, client id and host, which outlast
// a member id. The zero value is ready.
type lateWorkers struct {
	takers  map[share.Taker]*taker
	expired []expiredDelivery // the latest, oldest first
}

type taker struct {
	ExpiredLocks
	strikes int
	struck  time.Duration
}

type expiredDelivery struct {
	by   *taker
	tp   share.TP
	span share.Span
}

// takerOf returns what stands for a worker in its locks.
func (l *lateWorkers) takerOf(g *group, w share.Worker) share.Taker {
	if m := g.members[w.ID]; m != nil { // the call of a session has only the member id
		w.ClientID, w.Host = m.ClientID[:min(len(m.ClientID), clientIDMax)], m.Host
	}

	id := share.Taker(crc32.ChecksumIEEE([]byte(g.id+"\x00"+w.ClientID+"\x00"+w.Host)) | 1)
	if l.takers[id] != nil {
		return id
	}

	if l.takers == nil {
		l.takers = map[share.Taker]*taker{}
	}
	if len(l.takers) >= takersMax {
		for anyOne := range l.takers {
			delete(l.takers, anyOne)
			break
		}
	}
	l.takers[id] = &taker{ExpiredLocks: ExpiredLocks{Group: g.id, ClientID: strings.Clone(w.ClientID), Host: w.Host}}
	return id
}

// noteExpiries precedes the Expire of a partition.
func (l *lateWorkers) noteExpiries(g *group, p *partition, set *share.Settings) {
	if set.DiskFull { // no worker can finish a record
		return
	}

	for id, span := range p.EndedLocks(g.shard.Now()) {
		t := l.takers[id]
		if t == nil {
			continue
		}

		l.expired = append(l.expired, expiredDelivery{t, p.TP, span})
		l.expired = l.expired[max(len(l.expired)-expiredMax, 0):]
		t.Records += span.Len()
		t.strike(g, p.Topic, set.Lock)
	}
}

// noteRejected looks for an expired lock among the receipts of a claim that was rejected.
func (l *lateWorkers) noteRejected(g *group, tp share.TP, receipts []share.Span) {
	for _, d := range l.expired {
		ofDelivery := func(r share.Span) bool {
			return r.Count == d.span.Count && r.First <= d.span.Last && d.span.First <= r.Last
		}
		if d.by.Group == g.id && d.tp == tp && slices.ContainsFunc(receipts, ofDelivery) {
			d.by.strike(g, tp.Topic, g.settings().Lock)
			return
		}
	}
}

// strike notes that the worker is late now, and reports its expired locks once that has become a habit.
func (t *taker) strike(g *group, topic string, lock time.Duration) {
	now := g.shard.Now()
	if now-t.struck > strikesLast*lock {
		t.strikes = 0
	}
	if t.strikes == 0 || now-t.struck >= lock {
		t.strikes++
		t.struck = now
	}

	report := g.service.cfg.LocksExpire
	if report != nil && t.strikes >= strikesReported && t.Records > 0 {
		t.Topic, t.Lock = topic, lock
		report(t.ExpiredLocks)
		t.Records = 0
	}
}
