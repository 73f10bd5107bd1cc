package broker

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/broker/fetchsession"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/whole"
	"sekali/internal/wire"
)

// emptyBatchVersion is the first version of Fetch whose clients all cope with batches without records. Below it,
// kafka-go panics or delivers records again, and kafkajs stalls.
const emptyBatchVersion = 12

// fetch is one Fetch request. It belongs to the execution turn of its connection until its frame is made, then to the
// frame, whose release gives it back. Pooled: whatever outlives one request (waiters) lies elsewhere.
type fetch struct {
	c         *conn
	slot      *slot
	version   int16
	cx        fetchsession.Context
	ends      time.Duration // when to answer with what is there
	minBytes  int
	maxBytes  int
	committed bool
	ownClient bool // it knows the codes of fronttag for the bucket
	choice    replicaChoice

	wants    []fetchsession.Want
	parts    []fetchPart
	answered []fetchsession.Answered
	answer   wire.FetchAnswer
	park     *parking
	giveBack func()
}

// fetchPart is one partition of a Fetch: what one reading gave.
type fetchPart struct {
	log     *plog.Log
	topic   *store.Topic
	code    int16
	bytes   int
	read    plog.Fetch
	tail    []byte // batches that follow those of read; see closeHole
	aborted []wire.Aborted

	diverging *wire.EpochEnd // on a cluster node: nothing was read, since the client's records end in another history
	epoch     int32          // on a cluster node: the leader epoch under which it was read
	redirect  *int32         // on a leader: nothing was read, since this follower is to serve the client
	followed  bool           // log is a follower's
	download  whole.Download // nothing was read, since the records are on their way from the bucket
}

// readable is false if the client gets an error or a direction in place of records.
func (p *fetchPart) readable() bool { return p.code == 0 && p.diverging == nil && p.redirect == nil }

// fetches keeps fetches for reuse.
var fetches sync.Pool

func newFetch() *fetch {
	if f, ok := fetches.Get().(*fetch); ok {
		return f
	}
	f := &fetch{}
	f.giveBack = f.release
	return f
}

// fetch answers a Fetch at once or parks it (spec/api.md 8.1).
func (s *Server) fetch(c *conn, p *pending) {
	req := p.msg.(*kmsg.FetchRequest)
	f := newFetch()
	f.c, f.slot, f.version = c, p.slot, req.Version
	f.committed = req.IsolationLevel != 0 // whatever is not known reads what is safe
	f.choice = f.choiceOf(req)
	f.ownClient = c.front.Load() || fronttag.Marked(&req.UnknownTags)
	f.maxBytes = int(max(0, min(req.MaxBytes, s.cfg.FetchBytesMax)))
	if p.quota != nil {
		f.maxBytes = p.quota.FetchLimit(f.maxBytes)
	}
	f.minBytes = min(int(req.MinBytes), f.maxBytes)
	wait := time.Duration(max(0, min(req.MaxWaitMillis, s.cfg.FetchWaitMaxMs))) * time.Millisecond
	f.ends = c.ident.Load().limitWait(p.slot.read + wait)
	var code int16
	if f.cx, f.wants, code = s.sessions.Begin(c.Who().Name, req, f.wants[:0]); code != 0 {
		f.send(code, 0)
		return
	}
	if s.tails.Watching() && !follower(req) {
		f.showToTailWatches(req)
	}
	c.drop(p)
	f.grow(len(f.wants))
	if follower(req) {
		s.audit.DeniedAccess(c.Actor(), "nodes-only")
		f.refuseAll(kerr.TopicAuthorizationFailed.Code)
		return
	}
	f.attempt()
}

// follower reports whether a replica asks: nodes do not replicate through Fetch.
func follower(req *kmsg.FetchRequest) bool {
	id := replicaID(req)
	return id != -1 && id != api.DebugReplica
}

func replicaID(req *kmsg.FetchRequest) int32 {
	if req.Version >= 15 {
		return req.ReplicaState.ID
	}
	return req.ReplicaID
}

func (f *fetch) grow(n int) {
	if cap(f.parts) < n {
		f.parts = make([]fetchPart, n)
	}
	f.parts = f.parts[:n]
}

func (f *fetch) refuseAll(code int16) {
	if f.cx.Sess != nil && !f.selectActive(fetchsession.Conditions{}) {
		return
	}
	for i := range f.parts {
		f.parts[i].code = code
	}
	f.finish()
}

// attempt reads, and answers if that is enough, if a partition has an error, if the time is up, if there is nothing to
// wait for or if too many others wait; else it parks. Nothing stays pinned while it is parked.
func (f *fetch) attempt() {
	if f.cx.Sess != nil && !f.selectActive(f.conditions()) {
		return
	}
	if f.c.s.clustered {
		f.slot.quota.Pause()
		f.awaitRoles()
		f.slot.quota.Resume()
	}
	total, more, failed := f.read()
	if failed && f.c.s.clustered {
		f.confirmRanges()
	}
	empty := len(f.parts) == 0 && f.cx.Sess == nil
	ends, cold := f.deadline(total == 0 && !failed)
	done := failed || more || total >= f.minBytes && !cold || empty || f.c.s.clk.Mono() >= ends
	if done || f.c.draining.Load() || !f.mayPark() {
		if cold {
			f.failDownloads()
		}
		f.finish()
		return
	}
	above := make([]int64, len(f.parts))
	for i := range f.parts {
		above[i] = f.parts[i].limit(f.committed)
		f.parts[i].read.Release()
	}
	f.wait(above, ends)
}

// read reads all partitions in order. more: some limit of bytes cut what could be read, so waiting makes no sense.
func (f *fetch) read() (total int, more, failed bool) {
	cat := f.c.s.store.Catalog()
	for i := range f.parts {
		p, w := &f.parts[i], &f.wants[i]
		p.bytes, p.aborted, p.diverging, p.redirect, p.followed, p.download = 0, nil, nil, nil, false, nil
		p.tail = nil
		if p.resolve(cat, w, f); p.readable() && p.download == nil {
			p.read1(w, f, total)
		}
		total += p.bytes
		failed = failed || !p.readable()
		more = more || p.code == 0 && p.read.More
	}
	return total, more, failed
}

// resolve finds the log of a partition and tests the leader epoch the client believes in.
func (p *fetchPart) resolve(cat *store.Catalog, w *fetchsession.Want, f *fetch) {
	if f.cx.IDs {
		p.topic = cat.ByID[store.TopicID(w.ID)]
	} else {
		p.topic = cat.ByName[w.Topic]
	}
	if p.topic == nil && f.cx.Sess != nil && w.Name != "" && cat.ByName[w.Name] != nil {
		// The session knows the topic by an id that its name no longer has.
		p.code = kerr.InconsistentTopicID.Code
		return
	}
	if !f.c.s.guard.MayTopic(f.c, auth.Read, p.topic, w.Topic) {
		p.code = kerr.TopicAuthorizationFailed.Code
		return
	}
	if f.c.s.clustered {
		if p.resolveLed(w, f); f.choice.allowsFollowers() && p.download == nil {
			p.chooseReplica(w, f)
		}
		return
	}
	if p.log, p.code = api.LogOf(p.topic, w.Partition, f.cx.IDs); p.code != 0 {
		p.code = old(p.code, f.version)
		return
	}
	w.Name = p.topic.Name
	switch at := p.log.Epoch(); {
	case w.LeaderEpoch < 0 || w.LeaderEpoch == at:
	case w.LeaderEpoch < at:
		p.code = kerr.FencedLeaderEpoch.Code
	default:
		p.code = kerr.UnknownLeaderEpoch.Code
	}
}

// old gives Fetch 5 and below the only code for an absent log they know.
func old(code, version int16) int16 {
	if version <= 5 && code == kerr.KafkaStorageError.Code {
		return kerr.NotLeaderForPartition.Code
	}
	return code
}

// read1 reads one partition; total is what those before it gave. Until one of them has given data, the first batch is
// read whole, whatever its size.
func (p *fetchPart) read1(w *fetchsession.Want, f *fetch, total int) {
	in := plog.ReadIn{
		From:      p.from(w, f),
		BytesMax:  max(0, min(int(w.BytesMax), f.maxBytes-total)),
		Committed: f.committed,
		AtLeast1:  total == 0,
		Later:     f.c.nc != f.c.raw, // TLS would read cold pages of the mapping in Go code
		Pieces:    true,
		SkipEmpty: f.version < emptyBatchVersion || p.marksHoles(f),
		Verify:    p.needsVerifying(f, p.from(w, f)),

		SkipMarkers:   f.hidesMarkers(),
		ReportAborted: f.mayMissAborts() && !p.topic.Internal,
	}
	var err error
	log := f.c.s.core.Whole(p.log)
	if p.download, err = log.TryRead(in, &p.read); err != nil && p.from(w, f) > in.From { // the start has just risen
		in.From = p.from(w, f)
		p.download, err = log.TryRead(in, &p.read)
	}
	if err != nil {
		p.code = f.readCode(p.log, err)
		if p.followed { // the leader may have what this copy lacks
			p.code = kerr.NotLeaderForPartition.Code
		}
		return
	}
	p.reachStart(&in, w)
	p.closeHole(&in, f)
	p.bytes = p.read.Size + len(p.tail)
	if f.committed {
		p.aborted = make([]wire.Aborted, len(p.read.Aborted))
		for i, t := range p.read.Aborted {
			p.aborted[i] = wire.Aborted{PID: t.PID, First: t.First}
		}
	}
}

// watermarks are the high watermark and the stable offset to report. Where only skipped batches follow, the partition
// ends at the fetch offset for this client: kafka-go takes a response without records below the high watermark for an
// error and reconnects.
func (p *fetchPart) watermarks(w *fetchsession.Want) (high, stable int64) {
	if p.read.OnlyEmpty {
		return w.Offset, min(w.Offset, p.read.Stable)
	}
	return p.read.High, p.read.Stable
}

// finish turns what was read into the answer.
func (f *fetch) finish() {
	if f.slot.quota != nil && f.withheld() {
		return
	}
	f.answered = f.answered[:0]
	for i := range f.parts {
		p, w := &f.parts[i], &f.wants[i]
		a := fetchsession.Answered{Key: w.PartKey, Name: w.Name, Code: p.code, High: -1, Start: -1}
		if p.code == 0 {
			a.High, _ = p.watermarks(w)
			a.Start, a.Bytes, a.Diverged = p.read.Start, p.bytes, p.diverging != nil
			a.AtEnd, a.Redirected = p.atEnd(w, f.committed), p.redirect != nil
		}
		f.answered = append(f.answered, a)
	}
	t := f.c.s.sessions
	switch {
	case f.cx.Sess != nil:
		id, ok := f.cx.Changed(f.answered, f.add)
		if !ok {
			f.send(kerr.InvalidFetchSessionEpoch.Code, 0)
			return
		}
		f.send(0, id)
	default:
		id := int32(0)
		if f.cx.Create {
			id = t.Create(f.c.Who().Name, f.cx.IDs, f.wants, f.answered)
		}
		for i := range f.parts {
			f.add(i)
		}
		f.send(0, id)
	}
}

// add puts one partition into the answer.
func (f *fetch) add(i int) {
	p, w := &f.parts[i], &f.wants[i]
	a := wire.FetchPart{Topic: w.Topic, TopicID: w.ID, Partition: w.Partition, Code: p.code}
	a.High, a.Stable, a.Start = -1, -1, -1
	switch p.code {
	case kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code, kerr.TopicAuthorizationFailed.Code:
		a.Aborted = []wire.Aborted{} // as in Kafka, which has null with the errors of a log
	}
	if p.code == 0 {
		a.High, a.Stable = p.watermarks(w)
		a.Start, a.Diverging, a.Preferred = p.read.Start, p.diverging, p.redirect
		a.Aborted = p.aborted
		p.putRecords(&a)
		if !f.committed && len(p.read.Aborted) > 0 {
			f.postAborted(p, w.Partition)
		}
	} else {
		f.noteError(p, w)
	}
	if p.code != 0 && f.c.s.clustered {
		h := hints{f.answer.Nodes}
		a.Leader = h.leader(f.c, p.topic, w.Partition, p.code)
		a.Preferred = p.sendBack(w, f)
		f.answer.Nodes = h.nodes
	}
	f.answer.Parts = append(f.answer.Parts, a)
}

// send makes the frame and completes the slot. The pins are held until the frame has left; whoever executed sends at
// once if nobody else is sending.
func (f *fetch) send(code int16, session int32) {
	c, slot := f.c, f.slot
	f.answer.Code, f.answer.Session = code, session
	total := 0
	for i := range f.parts {
		p := &f.parts[i]
		if total += p.bytes; p.followed && p.bytes > 0 {
			c.s.metrics.FetchedFromFollower(p.bytes)
		}
	}
	c.s.metrics.Fetched(total)
	c.s.metrics.FetchLatency(c.s.clk.Mono() - slot.read)
	slot.frame = wire.EncodeFetch(slot.hdr, &f.answer, f.giveBack)
	c.complete(slot)
	c.slots.flush()
}

// clearParts unpins and forgets what was read.
func (f *fetch) clearParts() {
	for i := range f.parts {
		p := &f.parts[i]
		p.read.Release()
		p.tail = nil
		p.log, p.topic, p.code, p.aborted, p.bytes, p.diverging, p.download = nil, nil, 0, nil, 0, nil, nil
	}
}

// release unpins what was read and gives the fetch back to the pool.
func (f *fetch) release() {
	f.clearParts()
	clear(f.answered)
	clear(f.answer.Parts)
	f.answer.Parts, f.answer.Nodes, f.answer.ThrottleMs = f.answer.Parts[:0], nil, 0
	f.c, f.slot, f.cx, f.park = nil, nil, fetchsession.Context{}, nil
	clear(f.wants)
	f.wants, f.parts = f.wants[:0], f.parts[:0]
	if cap(f.parts) <= fetchPartsKeep && cap(f.wants) <= fetchPartsKeep {
		fetches.Put(f)
	}
}
