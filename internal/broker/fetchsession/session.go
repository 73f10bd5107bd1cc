// Package fetchsession is the cache of incremental fetch sessions (KIP-227): it remembers which partitions a consumer
// reads and what it was last sent about each, so that requests and responses list only changes. It also knows
// which partitions have nothing new, so that a request need not read them.
package fetchsession

import (
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Epochs of a fetch session that are no counts (KIP-227).
const (
	epochFull  = 0  // a full request that asks for a session
	epochFinal = -1 // a full request that asks for none
)

const (
	// sessionsMax is the number of fetch sessions; sessionPartsMax of the partitions they remember together.
	sessionsMax     = 1000
	sessionPartsMax = 1 << 18

	// sessionEvict: a session unused for so long gives way to a new one, one older than that to a larger one.
	sessionEvict = 120 * time.Second
)

// PartKey identifies a partition within a session: by topic id from Fetch 13 on, by name before.
type PartKey struct {
	Topic     string
	ID        [16]byte
	Partition int32
}

// Want is what a client asks of one partition.
type Want struct {
	PartKey
	Offset      int64
	BytesMax    int32
	LeaderEpoch int32  // -1: not to be checked
	LastEpoch   int32  // of the last batch that the client has; -1: not to be checked
	Name        string // last known name of a topic that is named by id
}

// sessionPart is a partition a session remembers: what the client asked for last, and what it was told last.
type sessionPart struct {
	Want
	high, start int64 // told last; high is -1 after an error, so that the end of the error is told

	turn uint64             // partitions are read in this order
	idle *plog.Subscription // nil: it is active
}

// Session is one fetch session. It is bound to a user, not to a connection; mu guards what stands below it.
type Session struct {
	id   int32
	user string
	ids  bool // topics are named by id

	inbox plog.Inbox
	bell  bell

	mu      sync.Mutex
	epoch   int32 // expected next
	parts   map[PartKey]*sessionPart
	weight  int // of parts
	created time.Duration
	used    time.Duration // under Cache.mu
	size    int           // under Cache.mu: weight as last counted
	swept   time.Duration // under Cache.mu

	active     []*sessionPart
	turns      uint64     // the highest turn
	conditions Conditions // under which the idle partitions were read
	removed    bool       // from the cache
}

// weight is what a partition counts for in the room for sessions: 1, and more for a name that is longer than that of
// any topic can be. Such a name is answered like that of any unknown topic, and a client can make it as long as it
// likes.
func (w *Want) weight() int { return 1 + len(w.Topic)/(store.NameBytesMax+1) }

// Cache holds the fetch sessions of a server (KIP-227): at most 1,000, and 262,144 partitions together, each
// counted by its weight.
// Owner: the Server; lock order Cache.mu after Session.mu.
type Cache struct {
	// Full is called, under mu, when a client gets no session for lack of room. Set it before the first use.
	Full func(sessions, partitions int)

	clk   clock.Clock
	mu    sync.Mutex
	byID  map[int32]*Session
	parts int
	max   int // of parts

	removed []*Session // not released yet
}

// New returns an empty cache.
func New(clk clock.Clock) *Cache {
	return &Cache{clk: clk, byID: map[int32]*Session{}, max: sessionPartsMax, Full: func(int, int) {}}
}

// Context is how one Fetch relates to sessions.
type Context struct {
	Sess   *Session // of an incremental request
	epoch  int32    // the session's epoch after this request
	Create bool     // a full request that asks for a session
	IDs    bool
}

// Begin applies a request to the sessions. It appends the partitions of a full request to dst; those of an incremental
// one come from Context.Active. A code other than 0 is the whole answer.
func (t *Cache) Begin(user string, req *kmsg.FetchRequest, dst []Want) (Context, []Want, int16) {
	cx := Context{IDs: req.Version >= 13}
	id, epoch := req.SessionID, req.SessionEpoch
	if req.Version < 7 {
		id, epoch = 0, epochFinal
	}
	if epoch == epochFull || epoch == epochFinal {
		if id != 0 && t.find(user, id) != nil {
			t.drop(id)
			t.releaseRemoved()
		}
		cx.Create = epoch == epochFull
		return cx, wants(dst, req), 0
	}
	s := t.find(user, id)
	if s == nil {
		return cx, dst, kerr.FetchSessionIDNotFound.Code
	}
	defer t.releaseRemoved()
	defer s.bell.ring(nil) // for a request that this one overtakes
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch != epoch {
		return cx, dst, kerr.InvalidFetchSessionEpoch.Code
	}
	if s.ids != cx.IDs {
		return cx, dst, kerr.FetchSessionTopicIDError.Code
	}
	s.update(req)
	if len(s.parts) == 0 {
		t.drop(id)
		return cx, dst, 0
	}
	if !t.touch(s, s.weight) {
		return cx, dst, kerr.FetchSessionIDNotFound.Code
	}
	s.epoch = nextEpoch(s.epoch)
	cx.Sess, cx.epoch = s, s.epoch
	return cx, dst, 0
}

// wants lists the partitions of a request in its order.
func wants(dst []Want, req *kmsg.FetchRequest) []Want {
	for i := range req.Topics {
		tp := &req.Topics[i]
		for j := range tp.Partitions {
			dst = append(dst, wantOf(req.Version, tp, &tp.Partitions[j]))
		}
	}
	return dst
}

func wantOf(version int16, t *kmsg.FetchRequestTopic, p *kmsg.FetchRequestTopicPartition) Want {
	w := Want{Offset: p.FetchOffset, BytesMax: p.PartitionMaxBytes, LeaderEpoch: -1, LastEpoch: -1}
	w.Topic, w.ID, w.Partition = t.Topic, t.TopicID, p.Partition
	if version >= 9 {
		w.LeaderEpoch = p.CurrentLeaderEpoch
	}
	if version >= 12 {
		w.LastEpoch = p.LastFetchedEpoch
	}
	return w
}

// nextEpoch counts from 1 to 2^31-1 and then again from 1.
func nextEpoch(e int32) int32 {
	if e == math.MaxInt32 {
		return 1
	}
	return e + 1
}

// update adds and changes the partitions a request lists and removes those it forgets; under mu.
func (s *Session) update(req *kmsg.FetchRequest) {
	for i := range req.Topics {
		tp := &req.Topics[i]
		for j := range tp.Partitions {
			w := wantOf(req.Version, tp, &tp.Partitions[j])
			if p := s.parts[w.PartKey]; p != nil {
				w.Name = p.Name
				p.Want = w
				s.activate(p)
			} else {
				s.add(&sessionPart{Want: w, high: -1, start: -1})
			}
		}
	}
	for i := range req.ForgottenTopics {
		f := &req.ForgottenTopics[i]
		for _, n := range f.Partitions {
			k := PartKey{Topic: f.Topic, ID: f.TopicID, Partition: n}
			if p := s.parts[k]; p != nil {
				delete(s.parts, k)
				s.weight -= p.weight()
				s.activate(p) // ends its subscription
			}
		}
	}
	if len(req.ForgottenTopics) > 0 {
		s.active = slices.DeleteFunc(s.active, func(p *sessionPart) bool { return s.parts[p.PartKey] != p })
	}
}

func (s *Session) add(p *sessionPart) {
	s.parts[p.PartKey] = p
	s.weight += p.weight()
	s.active = append(s.active, p)
	s.moveToEnd(p)
}

func (s *Session) moveToEnd(p *sessionPart) {
	s.turns++
	p.turn = s.turns
}

// Answered is what an answer says of one partition.
type Answered struct {
	Key         PartKey
	Name        string
	Code        int16
	High, Start int64
	Bytes       int
	Diverged    bool // it carries a diverging epoch
	Redirected  bool // it names a preferred replica

	// AtEnd is set if the read found neither an error nor any offset that the client may read and has not.
	AtEnd plog.Seen
}

// Changed calls add with the index of each partition that the response to an incremental request has to carry, and
// returns the id of the session; false: a later request has overtaken this one.
func (cx Context) Changed(answered []Answered, add func(i int)) (id int32, ok bool) {
	s := cx.Sess
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch != cx.epoch {
		return 0, false
	}
	for i := range answered {
		if s.told(&answered[i]) {
			add(i)
		}
	}
	s.active = slices.DeleteFunc(s.active, func(p *sessionPart) bool { return p.idle != nil })
	return s.id, true
}

// told decides whether an incremental answer has to carry a partition, and remembers what it says. A partition that
// returned data moves to the end, so that the byte limit is shared fairly. Under mu.
func (s *Session) told(a *Answered) bool {
	p := s.parts[a.Key]
	if p == nil {
		return a.Code != 0 || a.Bytes > 0 || a.Diverged || a.Redirected
	}
	send := a.Bytes > 0 || a.Code != 0 || a.Diverged || a.Redirected || a.High != p.high || a.Start != p.start
	p.high, p.start = a.High, a.Start
	if a.Name != "" {
		p.Name = a.Name
	}
	if a.Code != 0 {
		p.high = -1
	}
	if a.Bytes > 0 {
		s.moveToEnd(p)
	}
	s.rest(p, a)
	return send
}

func (t *Cache) find(user string, id int32) *Session {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.byID[id]; s != nil && s.user == user {
		return s
	}
	return nil
}

// touch marks a session as used and counts its partitions anew; false: it is gone, or has to go as there is no room
// for what was added.
func (t *Cache) touch(s *Session, size int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID[s.id] != s {
		return false
	}
	now := t.clk.Mono()
	s.used = now
	t.parts += size - s.size
	s.size = size
	for t.parts > t.max {
		if !t.evict(now, size) {
			t.remove(s)
		}
	}
	return t.byID[s.id] == s
}

func (t *Cache) drop(id int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.remove(t.byID[id])
}

func (t *Cache) remove(s *Session) {
	if s != nil {
		delete(t.byID, s.id)
		t.parts -= s.size
		t.removed = append(t.removed, s)
	}
}

// Create makes a session of what a full answer told, and returns its id: 0 if there is no room for it.
func (t *Cache) Create(user string, ids bool, asked []Want, told []Answered) int32 {
	s := &Session{user: user, ids: ids, epoch: 1, parts: map[PartKey]*sessionPart{}}
	s.inbox.Readable = s.bell.ring
	for i, w := range asked {
		if p := s.parts[w.PartKey]; p != nil {
			p.Want = w
			continue
		}
		p := &sessionPart{Want: w, high: told[i].High, start: told[i].Start}
		p.Name = told[i].Name
		if told[i].Code != 0 {
			p.high = -1
		}
		s.add(p)
	}
	if len(s.parts) == 0 {
		return 0
	}
	defer t.releaseRemoved()
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.clk.Mono()
	s.created, s.used, s.size = now, now, s.weight
	for len(t.byID) >= sessionsMax || t.parts+s.size > t.max {
		if !t.evict(now, s.size) {
			t.Full(sessionsMax, t.max)
			return 0
		}
	}
	for s.id == 0 || t.byID[s.id] != nil {
		s.id = rand.Int32()
	}
	t.byID[s.id] = s
	t.parts += s.size
	return s.id
}

// evict removes the session that was unused longest, if for more than 120 s, else the smallest of those that are older
// than that and smaller than the new one; false: there is none. Under mu.
func (t *Cache) evict(now time.Duration, size int) bool {
	var stale, small *Session
	for _, s := range t.byID {
		if now-s.used > sessionEvict && (stale == nil || s.used < stale.used) {
			stale = s
		}
		if now-s.created > sessionEvict && s.size < size && (small == nil || s.size < small.size) {
			small = s
		}
	}
	if stale == nil {
		stale = small
	}
	t.remove(stale)
	return stale != nil
}
