package plog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/storage/idmap"
)

const testWindow = time.Hour

// idTopic is the logs of one topic with message ids, each on a disk of its own.
type idTopic struct {
	t     testing.TB
	group IDGroup
	parts []*rig
	seqs  map[[2]int64]int32 // by partition and producer
}

func withIDs(o *Options) {
	o.Config.IDs = idmap.Config{WindowMs: testWindow.Milliseconds(), Header: "id", MaxIDs: 1000}
}

func idsWith(change func(*idmap.Config)) func(*Options) {
	return func(o *Options) { change(&o.Config.IDs) }
}

func atMostIDs(n int) func(*Options) { return idsWith(func(c *idmap.Config) { c.MaxIDs = n }) }

func newIDTopic(t testing.TB, partitions int, change ...func(*Options)) *idTopic {
	x := &idTopic{t: t, seqs: map[[2]int64]int32{}}
	for p := range partitions {
		x.parts = append(x.parts, newRig(t, append([]func(*Options){withIDs, func(o *Options) {
			o.Partition, o.IDGroup = int32(p), func() *IDGroup { return &x.group }
		}}, change...)...))
	}
	x.show()
	return x
}

// show is what the store does when a log was opened.
func (x *idTopic) show() {
	var logs []*Log
	for _, r := range x.parts {
		logs = append(logs, r.log)
	}
	x.group.SetLogs(logs)
}

// pass lets time go by, and gives every log a tick.
func (x *idTopic) pass(d time.Duration) {
	for _, r := range x.parts {
		r.clk.Advance(d)
		r.tickIDs()
	}
}

func (r *rig) tickIDs() {
	succeeds(r.t, r.sync())
	r.log.Tick(r.log.wall())
}

// killAll ends the process after a flush, and starts it again.
func (x *idTopic) killAll() {
	for _, r := range x.parts {
		succeeds(x.t, r.sync())
		r.kill()
		r.open(false)
	}
	x.show()
}

// withID makes a batch of records written as "id" or "id=value"; "-" has no id.
func withID(pid int64, seq int32, attrs batch.Attrs, records ...string) batch.View {
	b := batch.Builder{BaseTime: testWall}
	for i, text := range records {
		r := batch.Record{TimeDelta: int64(i), Key: []byte("k"), Value: []byte(text)}
		if id, _, _ := strings.Cut(text, "="); id != "-" {
			r.Headers = []batch.Header{{Key: "id", Value: []byte(id)}}
		}
		b.Add(r)
	}
	return b.Done(attrs, pid, int16(min(pid, 0)), seq)
}

// try appends a producer's next batch, without a flush.
func (x *idTopic) try(partition int, pid int64, attrs batch.Attrs, records ...string) (AppendOut, error) {
	l, key := x.parts[partition].log, [2]int64{int64(partition), pid}
	out, err := appendVerified(l, l.Epoch(), withID(pid, x.seqs[key], attrs, records...))
	if err == nil {
		x.seqs[key] += int32(len(records))
	}
	return out, err
}

// send is try with a flush, for a batch that must be acknowledged.
func (x *idTopic) send(partition int, pid int64, attrs batch.Attrs, records ...string) AppendOut {
	x.t.Helper()
	out, err := x.try(partition, pid, attrs, records...)
	if err != nil {
		x.t.Fatalf("%q: %v", records, err)
	}
	succeeds(x.t, x.parts[partition].sync())
	return out
}

func (x *idTopic) rejects(want error, partition int, pid int64, attrs batch.Attrs, records ...string) {
	x.t.Helper()
	end := x.parts[partition].log.Offsets().End
	if _, err := x.try(partition, pid, attrs, records...); !errors.Is(err, want) {
		x.t.Fatalf("%q: %v, want %v", records, err, want)
	}
	if x.parts[partition].log.Offsets().End != end {
		x.t.Fatalf("%q was rejected and stored", records)
	}
}

func (x *idTopic) end(partition int, pid int64, commit bool) {
	x.t.Helper()
	l := x.parts[partition].log
	_, err := l.AppendMarker(l.Epoch(), batch.Marker{PID: pid, CoordEpoch: 1, Commit: commit, Time: testWall}, false)
	succeeds(x.t, err)
}

// holds compares the records of a partition, aborted ones too, with "offset=value" texts.
func (x *idTopic) holds(partition int, want ...string) {
	x.t.Helper()
	var got []string
	l := x.parts[partition].log
	for raw := readBytes(x.t, l, ReadIn{From: l.Offsets().Start}, new(Fetch)); len(raw) > 0; {
		v, rest, err := batch.Next(raw)
		succeeds(x.t, err)
		checked, err := v.Validate(batch.Limits{Deep: true, Stored: true})
		if err != nil || v.Count() > 0 && checked.MaxTime != v.MaxTime() {
			x.t.Fatalf("batch at %d: %v, largest time %d of %d", v.BaseOffset(), err, v.MaxTime(), checked.MaxTime)
		}
		succeeds(x.t, v.Records(func(r batch.Record) error {
			if !v.Attrs().Control() {
				got = append(got, fmt.Sprintf("%d=%s", v.BaseOffset()+int64(r.OffsetDelta), r.Value))
			}
			return nil
		}))
		raw = rest
	}
	if !slices.Equal(got, want) {
		x.t.Fatalf("partition %d holds %q, want %q", partition, got, want)
	}
}

// responded compares the base offset of a response, and its drops as "index:partition@offset", followed by
// " conflict" where the contents differ.
func responded(t testing.TB, out AppendOut, base int64, drops ...string) {
	t.Helper()
	var got []string
	if out.Drops != nil {
		for _, d := range out.Drops.List {
			text := fmt.Sprintf("%d:%d@%d", d.Index, d.Partition, d.Offset)
			if d.Conflict {
				text += " conflict"
			}
			got = append(got, text)
		}
	}
	if out.Base != base || !slices.Equal(got, drops) {
		t.Fatalf("base offset %d and drops %q, want %d and %q", out.Base, got, base, drops)
	}
}

// tableOf returns the ids of a log in the order of settling, then the pending ones, without their dates.
func tableOf(l *Log) []byte {
	d := l.ids.state.Load()
	d.mu.Lock()
	defer d.mu.Unlock()
	var all idmap.Run
	for _, r := range d.table.Runs(d.table.Positions()) {
		all.Entries = append(all.Entries, r.Entries...)
	}
	return (&idmap.File{Runs: []idmap.Run{all}, Txns: d.table.Txns()}).Encode()
}

func sameTable(t testing.TB, what string, l *Log, want []byte) {
	t.Helper()
	if got := tableOf(l); !bytes.Equal(got, want) {
		t.Fatalf("%s: a table of %d bytes differs from the live one of %d", what, len(got), len(want))
	}
}

func (r *rig) idFileNames() []string {
	names, err := r.fs.ReadDir(testDir)
	succeeds(r.t, err)
	return slices.DeleteFunc(names, func(name string) bool { return !isIDFile(name) })
}

func (r *rig) loseIDFiles() {
	for _, name := range r.idFileNames() {
		succeeds(r.t, r.fs.Remove(testDir+"/"+name))
	}
}

// series returns n ids from a number on.
func series(from, n int) []string {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = itoa(int64(from + i))
	}
	return ids
}
