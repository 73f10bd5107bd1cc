package replica

import (
	"math"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
	"sekali/meta"
)

const (
	testEpoch = 5
	sec       = time.Second
)

// bench is node 1 as the leader of three replicas with a floor of two, driven as the manager drives it. Its epoch
// begins at offset 10, and both followers have sessions in which they have acknowledged nothing.
type bench struct {
	*leader
	now   time.Duration
	at    plog.Position
	nodes [4]peerState
	last  verdict
	asked []int32 // the ISR last proposed
}

func newBench(isr ...int32) *bench {
	b := &bench{leader: newLeader(1, 10, Timers{}.withDefaults()), at: plog.Position{High: 4, Durable: 10, End: 10}}
	for id := range int32(4) {
		b.nodes[id] = peerState{id: id, epoch: 100 + int64(id), live: true, heard: never}
	}
	b.see(1, isr...)
	b.join(2)
	b.join(3)
	return b
}

func (b *bench) see(rev meta.Rev, isr ...int32) {
	key := &cluster.Partition{Rev: rev, Replicas: []int32{1, 2, 3}, ISR: isr, Leader: 1, LeaderEpoch: testEpoch, Floor: 2}
	b.update(key, b.now, func(id int32) *peerState { return &b.nodes[id] })
	b.settle()
}

func (b *bench) join(id int32) {
	f := b.follower(id)
	f.open(int64(id), f.node.epoch)
	f.feed.next = math.MaxInt64
}

func (b *bench) settle() {
	b.at.High = max(b.at.High, b.committable(b.at.Durable))
	if b.last = b.step(b.now, b.at); b.last.proposal != nil {
		b.asked = b.last.proposal.ISR
	}
}

func (b *bench) ack(id int32, durable int64) {
	b.acknowledged(id, &peer.Ack{Epoch: testEpoch, Session: int64(id), Durable: durable})
	b.nodes[id].heard = b.now
	b.settle()
}

func (b *bench) confirm(id int32) {
	b.follower(id).feed.asked = b.round
	b.answered(id, &peer.Confirmed{Epoch: testEpoch, Round: b.round, Following: true})
	b.settle()
}

// write appends and flushes up to an offset, which these followers acknowledge.
func (b *bench) write(end int64, ids ...int32) {
	b.at.End, b.at.Durable = end, end
	b.settle()
	for _, id := range ids {
		b.ack(id, end)
	}
}

// wait lets time pass, with a step at each deadline and at no other time.
func (b *bench) wait(d time.Duration) {
	for end := b.now + d; b.now < end; {
		if b.now = min(b.last.due, end); b.now == b.last.due {
			b.settle()
		}
	}
}

func TestLeaderSteps(t *testing.T) {
	all, two := []int32{1, 2, 3}, []int32{1, 2}
	stall := func(b *bench) { b.write(10, 2, 3); b.write(20, 2); b.wait(250 * ms) }
	// Node 3 misses a confirm round, and then the link to node 2 breaks.
	unconfirmed := func(b *bench) {
		b.write(10, 2, 3)
		b.round++
		b.confirm(2)
		b.wait(250 * ms)
		b.see(2, 1, 2)
		b.nodes[2].broken = true
		b.settle()
	}
	stalledAndBack := func(b *bench) { stall(b); b.see(2, 1, 2); b.ack(3, 20) }
	for _, c := range []struct {
		name     string
		isr      []int32
		run      func(*bench)
		high     int64
		proposed []int32
		readOnly bool
	}{
		{"nothing is known of a follower at first", all, func(b *bench) { b.ack(2, 10) }, 4, nil, false},
		{"the least acknowledgement commits", all, func(b *bench) { b.write(20, 2); b.ack(3, 15) }, 15, nil, false},
		{"the leader's flush counts too", all, func(b *bench) {
			b.at.End = 20
			b.ack(2, 20)
			b.ack(3, 20)
		}, 10, nil, false},
		{"another session does not count", two, func(b *bench) {
			b.acknowledged(2, &peer.Ack{Epoch: testEpoch, Session: 9, Durable: 10})
			b.acknowledged(2, &peer.Ack{Epoch: testEpoch - 1, Session: 2, Durable: 10})
			b.settle()
		}, 4, nil, false},
		{"what was not sent does not count", two, func(b *bench) {
			b.follower(2).feed.next = 8
			b.ack(2, 10)
		}, 4, nil, false},
		{"nothing commits below the floor", []int32{1}, func(b *bench) { b.write(20, 2) }, 4, two, true},

		{"a stall just under the limit", all, func(b *bench) {
			b.write(10, 2, 3)
			b.write(20, 2)
			b.wait(249 * ms)
		}, 10, nil, false},
		{"a removed member counts until the key changes", all, func(b *bench) {
			stall(b)
			b.see(1, all...)
		}, 10, two, false},
		{"and no longer", all, func(b *bench) { stall(b); b.see(2, 1, 2) }, 20, two, false},
		{"a busy node gets more time", all, func(b *bench) {
			b.write(20, 2)
			b.wait(200 * ms)
			b.ack(3, 10)
			b.wait(174 * ms)
		}, 10, nil, false},
		{"but not much", all, func(b *bench) {
			b.write(20, 2)
			b.wait(200 * ms)
			b.ack(3, 10)
			b.wait(175 * ms)
		}, 10, two, false},
		{"a follower that trails steadily stays", all, func(b *bench) {
			for end := int64(11); end <= 1000; end++ {
				b.write(end, 2)
				b.ack(3, max(end-20, 10))
				b.wait(10 * ms)
			}
		}, 980, nil, false},
		{"a broken link removes at once", all, func(b *bench) { b.nodes[3].broken = true; b.settle() }, 4, two, false},
		{"the floor keeps the one that has most", all, func(b *bench) {
			b.ack(3, 8)
			b.nodes[2].broken, b.nodes[3].broken = true, true
			b.settle()
		}, 4, []int32{1, 3}, true},
		{"at the floor nobody leaves", two, func(b *bench) {
			b.nodes[2].live = false
			b.write(20)
			b.wait(time.Hour)
		}, 4, nil, true},
		{"without a quorum there is no stall", all, func(b *bench) { b.write(20); b.wait(9 * sec) }, 4, nil, false},
		{"but lag", all, func(b *bench) { b.ack(2, 8); b.wait(10 * sec) }, 4, two, true},

		{"a new leader's high watermark admits nobody", two, func(b *bench) { b.ack(3, 9) }, 4, nil, false},
		{"the start of its epoch does", two, func(b *bench) { b.ack(3, 10) }, 4, all, false},
		{"a proposed member counts", two, func(b *bench) { b.write(10, 2, 3); b.write(20, 2) }, 10, all, false},
		{"below the high watermark nobody enters", two, func(b *bench) {
			b.write(20, 2)
			b.wait(sec)
			b.ack(3, 19)
		}, 20, nil, false},
		{"commits wait for one that is close", two, func(b *bench) {
			b.write(20, 2)
			b.ack(3, 19)
			b.write(30, 2)
		}, 20, nil, false},
		{"but not for long", two, func(b *bench) {
			b.write(20, 2)
			b.ack(3, 19)
			b.write(30, 2)
			b.wait(250 * ms)
			b.settle()
		}, 30, nil, false},
		{"an earlier incarnation stays out", two, func(b *bench) { b.nodes[3].epoch++; b.ack(3, 10) }, 4, nil, false},
		{"a draining node stays out", two, func(b *bench) { b.nodes[3].draining = true; b.ack(3, 10) }, 4, nil, false},
		{"one with deleted records stays out", two, func(b *bench) { b.at.Start = 2; b.ack(3, 10) }, 4, nil, false},
		{"probation", all, func(b *bench) { stalledAndBack(b); b.wait(1999 * ms) }, 20, two, false},
		{"ends", all, func(b *bench) { stalledAndBack(b); b.wait(2 * sec) }, 20, all, false},
		{"begins anew after a stall", all, func(b *bench) {
			stalledAndBack(b)
			b.write(30, 2)
			b.wait(sec)
			b.ack(3, 30)
			b.wait(1999 * ms)
		}, 30, two, false},
		{"is waived in need", all, func(b *bench) {
			stalledAndBack(b)
			b.nodes[2].broken = true
			b.settle()
		}, 20, all, true},
		{"but not for one that has not responded since", all, unconfirmed, 10, two, true},
		{"a confirmation is a response", all, func(b *bench) { unconfirmed(b); b.confirm(3) }, 10, all, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBench(c.isr...)
			c.run(b)
			equal(t, "high watermark", b.at.High, c.high)
			equal(t, "proposed", b.asked, c.proposed)
			equal(t, "writable", b.last.writable, !c.readOnly)
		})
	}
}

func TestProposalNamesRevisionAndIncarnation(t *testing.T) {
	b := newBench(1, 2)
	b.see(7, 1, 2)
	b.ack(3, 10)
	equal(t, "proposal", b.last.proposal,
		&cluster.Proposal{Rev: 7, ISR: []int32{1, 2, 3}, Epochs: map[int32]int64{3: 103}})
	b.nodes[2].broken = true
	b.wait(time.Minute)
	equal(t, "the proposal in force", b.proposed, []int32{1, 2, 3})
}

func TestProbationDoubles(t *testing.T) {
	var f progress
	var got []time.Duration
	for _, at := range []time.Duration{0, 1, 2, 3, 4, 5, 6, 17} {
		f.strike(at * time.Minute)
		got, f.probation = append(got, f.probation/sec), 0
	}
	equal(t, "seconds", got, []time.Duration{2, 4, 8, 16, 32, 60, 60, 2})
}

func TestConfirmRoundNeedsTheMaximalISR(t *testing.T) {
	b := newBench(1, 2)
	b.round, b.follower(2).feed.asked, b.follower(3).feed.asked = 2, 2, 2
	b.ack(3, 10) // proposed
	for _, c := range []struct {
		from int32
		peer.Confirmed
		want int64
	}{
		{2, peer.Confirmed{Epoch: testEpoch, Round: 2, Following: true}, unknown},
		{3, peer.Confirmed{Epoch: testEpoch, Round: 2}, unknown},
		{3, peer.Confirmed{Epoch: testEpoch - 1, Round: 2, Following: true}, unknown},
		{3, peer.Confirmed{Epoch: testEpoch, Round: 3, Following: true}, unknown},
		{3, peer.Confirmed{Epoch: testEpoch, Round: 1, Following: true}, 1},
		{3, peer.Confirmed{Epoch: testEpoch, Round: 2, Following: true}, 2},
	} {
		b.answered(c.from, &c.Confirmed)
		equal(t, "round", b.confirmedRound(), c.want)
	}
}

func TestScreening(t *testing.T) {
	b := newBench(1, 2)
	for _, c := range []struct {
		from, epoch int32
		nodeEpoch   int64
		want        peer.Reason
	}{
		{2, testEpoch, 102, 0}, {9, 4, 1, peer.OtherEpoch}, {9, testEpoch, 1, peer.NotReplica},
		{2, testEpoch, 101, peer.StaleNodeEpoch},
	} {
		f, why := b.screen(c.from, c.epoch, c.nodeEpoch)
		equal(t, "reason", why, c.want)
		equal(t, "served", f != nil, c.want == 0)
	}
}

func TestCompactionWaitsForAnAbsentFollower(t *testing.T) {
	b := newBench(1, 2)
	b.ack(3, 8)
	b.follower(3).open(0, 0)
	b.write(20, 2)
	b.wait(b.timers.Hold - 1)
	equal(t, "hold", b.last.hold, 7)
	b.wait(1)
	equal(t, "hold", b.last.hold, math.MaxInt64)
	equal(t, "deadline", b.last.due, never)
}

func TestMayLead(t *testing.T) {
	p := &partition{key: &cluster.Partition{LeaderEpoch: 5, LeaderNodeEpoch: 9}, led: 4}
	equal(t, "elected", p.mayLead(9), true)
	equal(t, "restarted", p.mayLead(10), false)
	p.led = 5
	equal(t, "opened anew", p.mayLead(9), false)
}

func TestFollowerSteps(t *testing.T) {
	f := &follower{leader: 1, epoch: testEpoch}
	equal(t, "expects without a session", f.expects(1, testEpoch, 0), false)
	f.ask(7)
	equal(t, "expects", []bool{
		f.expects(1, testEpoch, 7), f.expects(2, testEpoch, 7), f.expects(1, 4, 7), f.expects(1, testEpoch, 6),
	}, []bool{true, false, false, false})
	equal(t, "acknowledges before the prefix test", f.acknowledge(10, 0), false)
	equal(t, "accepts a gap", f.accept(&peer.Batches{From: 11}, 10), false)
	equal(t, "accepts", f.accept(&peer.Batches{From: 10}, 10), true)
	equal(t, "acknowledges", []bool{f.acknowledge(10, 0), f.acknowledge(10, 0), f.acknowledge(10, 2)},
		[]bool{true, false, true})
	var pauses []time.Duration
	for range 8 {
		f.fail(0, retryMin)
		pauses = append(pauses, f.retry.until/ms)
	}
	equal(t, "pauses", pauses, []time.Duration{20, 40, 80, 160, 320, 640, 1000, 1000})
	equal(t, "after the session", f.expects(1, testEpoch, 7) || f.acknowledge(20, 2), false)
}

func TestTimelineErrsEarlyByLessThanAGrain(t *testing.T) {
	var line timeline
	for v := range int64(1000) {
		line.note(v, time.Duration(v), 10)
	}
	equal(t, "the future", line.passed(999), never)
	equal(t, "the distant past", line.passed(500), 0)
	for v := int64(860); v < 999; v++ {
		if early := time.Duration(v+1) - line.passed(v); early < 0 || early >= 10 {
			t.Fatalf("%d was passed at %d", v, line.passed(v))
		}
	}
}
