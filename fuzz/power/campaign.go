//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// campaign is a number of cuts of one data directory. It belongs to one goroutine.
type campaign struct {
	kind       string // of the file system
	durability string
	strict     bool // nothing acknowledged may be lost
	proof      bool // there to find losses
	cuts       int
	profile    profile
	keep       string // folder for the data directory if it fails; empty: it goes with the image

	forcesBypass bool // its daemon turns the bypass of the write-ahead log on and off

	rng *rand.Rand
	v   *volume
	d   *daemon
	l   *load
	m   *maker
	mv  []*mover
	w   *watcher
	cs  []*consumer

	findings
	ring     ringCuts
	bypass   bypassCuts
	done     int // cuts made
	busy     int // of them, under all clients
	recycled int // of them, with old batches behind the end of a segment
	took     time.Duration
	reported int64 // records the daemon has reported as lost
}

// topicPlan is a topic and its producers.
type topicPlan struct {
	topic      string
	partitions int
	writers    int // on each partition
	size       int // of a record, at the most
	keys       int
	set        map[string]string
}

// Shape of the load. Segments are small and little is retained, so that every second has rolls, deletions and
// compactions, and a partition is read as a whole after each cut.
var plan = []topicPlan{
	{"kept", 2, 2, 400, 0, map[string]string{"internal.segment.bytes": "1048576", "retention.bytes": "4194304"}},
	{"rolled", 1, 2, 400, 0, map[string]string{"internal.segment.bytes": "16384", "retention.bytes": "131072"}},
	{"keyed", 1, 2, 400, 50, map[string]string{"internal.segment.bytes": "32768", "cleanup.policy": "compact"}},
	{"wide", wide, 1, 100, 0, moved},
}

// wide is the number of partitions of two topics: one has a producer on each, and transactions span all of the other.
const wide = 64

var moved = map[string]string{"internal.segment.bytes": "65536", "retention.bytes": "65536"}

// run makes the cuts and leaves nothing behind but the findings.
func (c *campaign) run(ctx context.Context, program, folder string) (err error) {
	top, err := os.MkdirTemp(folder, "sekali-power-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(top)) }()
	c.v, err = newVolume(c.kind, top, c.profile.imageBytes)
	defer func() { err = errors.Join(err, c.v.close()) }()
	if err != nil {
		return err
	}
	c.d = &daemon{
		program: program, data: filepath.Join(c.v.at, "data"), durability: c.durability, logName: filepath.Join(top, "log"),
		ringSizes: c.profile.ringSizes, rng: c.fork(),
	}
	defer c.d.kill()
	if err := c.d.start(); err != nil {
		return err
	}
	if err := c.populate(); err != nil {
		return err
	}
	for c.wantsCut() && ctx.Err() == nil && len(c.faults) == 0 {
		if err := c.round(); err != nil {
			return errors.Join(fmt.Errorf("cut %d: %w\n%s", c.done, err, c.d.tail()), c.save())
		}
	}
	if len(c.faults) > 0 && !c.proof {
		return c.save()
	}
	return c.d.stop()
}

// save copies the data directory, as it is, to where it can be looked at.
func (c *campaign) save() error {
	if c.keep == "" {
		return nil
	}
	c.d.kill()

	name := c.kind + "-" + c.durability
	if c.forcesBypass {
		name += "-bypass"
	}
	return os.CopyFS(filepath.Join(c.keep, name), os.DirFS(c.d.data))
}

// populate makes the topics and the clients.
func (c *campaign) populate() error {
	conn, err := rawclient.Dial(c.d.address)
	if err != nil {
		return err
	}
	defer conn.Close()
	c.l = &load{}
	lossy := c.durability == "written"
	next := 0
	writes := func(topic string, partition, keys int, torn bool) *stream {
		s := &stream{id: next, at: place{topic, int32(partition)}, keys: keys, torn: torn}
		next++
		c.l.streams = append(c.l.streams, s)
		return s
	}
	for _, p := range slices.Concat(plan, c.profile.topics) {
		if err := mustMake(conn, p.topic, p.partitions, p.set); err != nil {
			return err
		}
		for i := range p.partitions * p.writers {
			s := writes(p.topic, i/p.writers, p.keys, false)
			c.l.clients = append(c.l.clients, &writer{s: s, size: p.size, lossy: lossy, rng: c.fork(), who: nobody})
			if p.topic == "kept" {
				c.l.calm = c.l.clients
			}
		}
	}
	for _, p := range c.profile.topics {
		if c.strict { // otherwise readers are shown what a cut may take
			c.cs = append(c.cs, newConsumer(p.topic, p.partitions))
			c.l.clients = append(c.l.clients, c.cs[len(c.cs)-1])
		}
	}
	if err := errors.Join(mustMake(conn, source.topic, 2, moved), mustMake(conn, "moved", wide, moved)); err != nil {
		return err
	}
	for i, p := range slices.Repeat(protocols, 2) {
		m := &mover{id: fmt.Sprintf("mover-%d", i), p: p, lossy: lossy, rng: c.fork(), who: nobody, moved: -1}
		for n := range []int{2, wide}[i/len(protocols)] {
			m.outs = append(m.outs, writes("moved", n, 0, lossy))
		}
		c.mv = append(c.mv, m)
		c.l.clients = append(c.l.clients, m)
		if err := coordinated(conn, m.id); err != nil {
			return err
		}
	}
	c.m = newMaker(4, 1000, c.fork())
	c.w = &watcher{seen: map[place]int64{}}
	for _, s := range c.l.streams {
		c.w.seen[s.at] = 0
	}
	c.l.clients = append(c.l.clients, c.m, c.w)
	c.l.calm = append(slices.Clip(c.l.calm), c.w)
	return nil
}

func mustMake(c *rawclient.Client, topic string, partitions int, set map[string]string) error {
	code, err := makeTopic(c, topic, partitions, set)
	if err != nil {
		return err
	}
	return judged(code, "making %s", topic)
}

// fork is a source of chance for another goroutine.
func (c *campaign) fork() *rand.Rand { return rand.New(rand.NewPCG(c.rng.Uint64(), c.rng.Uint64())) }

// coordinated asks for the coordinators of an id, which has the internal topics made.
func coordinated(c *rawclient.Client, id string) error {
	for kind := range int8(2) {
		r := kmsg.NewPtrFindCoordinatorRequest()
		r.Version, r.CoordinatorType, r.CoordinatorKey = 3, kind, id
		for begin := time.Now(); ; time.Sleep(5 * time.Millisecond) {
			resp, err := c.Call(r)
			if err != nil {
				return err
			}
			err = judged(resp.(*kmsg.FindCoordinatorResponse).ErrorCode, "FindCoordinator %s", id)
			if err == nil {
				break
			}
			if !errors.Is(err, errAgain) || time.Since(begin) > drainWithin {
				return err
			}
		}
	}
	return nil
}

// round has the clients write for a while, cuts the power under them, and looks at what is left.
func (c *campaign) round() error {
	if err := c.v.awaitRetention(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var refused error
	var working sync.WaitGroup
	clients, longest := c.l.clients, 2500 // milliseconds
	if c.durability == "written" && c.rng.IntN(3) == 0 {
		clients = c.l.calm // every roll flushes all logs: without one durability=written has a whole second to lose
	} else if c.busy++; c.rng.IntN(5) > 0 {
		longest = 400 // the others reach the next durable mark
	}
	working.Go(func() { refused = work(ctx, clients, c.d.address, func() bool { return true }) })
	if c.durability == "fsync" && c.rng.IntN(4) > 0 {
		if awaitWrap(c.d.data); c.profile.recycles {
			awaitRecycling(c.d.data)
		}
	}
	time.Sleep(time.Duration(50+c.rng.IntN(longest)) * time.Millisecond)
	err := c.d.alive()
	if err == nil && c.rng.IntN(8) == 0 {
		err = c.d.terminate() // cut while it stops in order
		time.Sleep(time.Duration(c.rng.IntN(30)) * time.Millisecond)
	}
	if err == nil {
		err = c.cut()
	}
	cancel()
	c.d.kill() // whatever happened, or the clients would wait
	working.Wait()
	if err := errors.Join(err, refused); err != nil {
		return err
	}
	if err := c.v.restore(); err != nil {
		return err
	}
	if err := c.ring.look(c.d.data); err != nil {
		return err
	}
	if c.forcesBypass {
		if err := c.bypass.look(c.d); err != nil {
			return err
		}
	}
	c.recycled += min(recycledFiles(c.d.data), 1)
	for c.done < c.cuts && c.rng.IntN(4) == 0 { // cut while it recovers
		if err := c.d.launch(); err != nil {
			return err
		}
		time.Sleep(time.Duration(c.rng.IntN(150)) * time.Millisecond)
		if err := c.cut(); err != nil {
			return err
		}
		c.d.kill()
		if err := c.v.restore(); err != nil {
			return err
		}
	}
	return c.recover()
}

// cut stops every thread of the daemon, takes the power away, and only then ends the process.
func (c *campaign) cut() error {
	if err := c.d.freeze(); err != nil {
		return err
	}
	if c.rng.IntN(2) == 0 {
		if err := c.v.leak(c.rng); err != nil {
			return err
		}
	}
	if c.done++; c.done%25 == 0 {
		fmt.Printf("power: %s, %s: cut %d of %d\n", c.kind, c.durability, c.done, c.cuts)
	}
	return c.v.cut()
}

// recover checks the directory, starts the daemon on it, and compares.
func (c *campaign) recover() error {
	if err := c.d.check(); err != nil {
		return err
	}
	highs, err := store.ReadOffsets(vfs.OS(), c.d.data, store.HighFile)
	if err != nil {
		return err
	}
	if err := c.d.start(); err != nil {
		return err
	}
	conn, err := rawclient.Dial(c.d.address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := c.account(conn, highs); err != nil {
		return err
	}
	for _, k := range c.cs {
		if err := k.recheck(conn, &c.findings); err != nil {
			return err
		}
	}
	if c.done < c.cuts && c.rng.IntN(4) == 0 {
		return nil // the clients send again what was not answered, and the next cut finds them at that
	}
	if err := c.l.drain(c.d.address); err != nil {
		return err
	}
	return c.compare(conn)
}

// account finds what was lost from the ends of the partitions, and holds what the daemon reported against it.
func (c *campaign) account(conn *rawclient.Client, highs store.Offsets) error {
	reported, err := c.d.losses()
	if err != nil {
		return err
	}
	ends, lost := map[place]int64{}, map[place]int{}
	for _, s := range c.streams() {
		end, known := ends[s.at]
		if !known {
			if end, err = offsetAt(conn, s.at, -1); err != nil {
				return err
			}
			ends[s.at] = end
		}
		lost[s.at] += s.cut(end)
	}
	for p, end := range ends {
		c.lost += lost[p]
		if c.strict && lost[p] > 0 {
			c.add("%v ends at %d: %d acknowledged records are lost", p, end, lost[p])
		}
		if c.strict && end < c.w.seen[p] {
			c.add("%v ends at %d: readers had been shown what lies below %d", p, end, c.w.seen[p])
		}
		c.reported += reported[p]
		if p.topic == "moved" {
			continue // markers may have been written since the daemon looked
		}
		if want := max(0, highs[store.Place{Topic: p.topic, Partition: p.partition}]-end); reported[p] != want {
			c.add("%v ends at %d: %d records reported as lost, %d had been visible", p, end, reported[p], want)
		}
	}
	return nil
}

// streams are those of all topics there are.
func (c *campaign) streams() map[int]*stream {
	all := map[int]*stream{}
	for _, s := range c.l.streams {
		all[s.id] = s
	}
	for _, b := range c.m.topics {
		if b.phase == filling || b.phase == there {
			for _, s := range b.streams {
				all[s.id] = s
			}
		}
	}
	return all
}

// compare reads everything. No client runs and none waits for an answer.
func (c *campaign) compare(conn *rawclient.Client) error {
	streams := c.streams()
	want := map[string]int{source.topic: 2}
	places := map[place]bool{}
	for _, s := range streams {
		places[s.at] = true
		want[s.at.topic] = max(want[s.at.topic], int(s.at.partition)+1)
	}
	got, err := topics(conn)
	if err != nil {
		return err
	}
	if !maps.Equal(got, want) {
		c.add("topics with their partitions: %v, there should be %v", got, want)
	}
	for p := range places {
		found, err := read(conn, p)
		if err != nil {
			return err
		}
		c.judge(p, found, streams)
	}
	if c.durability == "written" {
		return nil
	}
	for _, m := range c.mv {
		at, err := m.committed(conn)
		if err != nil {
			return err
		}
		if at != m.moved {
			c.add("%s has committed offset %d, the group says %d", m.id, m.moved, at)
		}
	}
	return nil
}

// acknowledged counts the records that were, those of committed transactions included.
func (c *campaign) acknowledged() int {
	if c.m == nil {
		return 0
	}
	n := c.m.stored
	for _, s := range c.l.streams {
		n += s.stored
	}
	return n
}

// rechecked counts the records that a consumer saw before a cut, and that were looked for after it.
func (c *campaign) rechecked() (n int) {
	for _, k := range c.cs {
		n += k.rechecked
	}
	return n
}
