package group

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/share"
	"sekali/internal/share/queues"
)

// queueWorld plays the leader of a partition for the share group q. Each batch of its log has one record.
type queueWorld struct {
	*leader
	set         share.Settings
	part        share.Part
	epochEnd    int64
	session     bool
	worker      share.Worker
	incarnation int64 // of the last grant
	log         bytes.Buffer
}

func newQueueWorld(t *testing.T, edits ...func(*Config)) *queueWorld {
	w := &queueWorld{set: share.Defaults(), epochEnd: -1}
	w.part = share.Part{TP: share.TP{Topic: "orders", ID: [16]byte{1}}, Stable: 10, High: 10}
	c := testConfig()
	c.Queues.Settings = func(string) share.Settings { return w.set }
	c.Queues.Logger = slog.New(slog.NewTextHandler(&w.log, nil))
	for _, edit := range edits {
		edit(&c)
	}
	w.leader = newLeader(t, c)
	return w
}

// failover loads what is durable.
func (w *queueWorld) failover() {
	w.j = w.j.crash()
	w.adopt()
}

func (w *queueWorld) fetch(records int32, answer share.Question, done func(share.Reply)) {
	part := w.part
	part.Fetch, part.Answer, part.Outline = true, answer, share.Outline{To: part.High, Committed: w.set.Committed}
	for at := range part.High {
		part.Outline.Batches = append(part.Outline.Batches, share.Batch{First: at, Last: at, Bytes: 1})
	}
	call := share.Call{Group: "q", Session: w.session, MaxRecords: records, MaxBytes: 1000, Parts: []share.Part{part}}
	call.Worker = w.worker
	w.m.Queues().Call(call, func(r share.Reply) {
		if r.Code == 0 && r.Parts[0].Ask.Kind != share.NoQuestion {
			w.fetch(records, share.Question{Kind: r.Parts[0].Ask.Kind, Of: r.Parts[0].Ask.Of, Offset: w.epochEnd}, done)
			return
		}
		done(r)
	})
}

// take wants these receipts, or the name of an error, or "waits".
func (w *queueWorld) take(records int32, want string) {
	w.t.Helper()
	got := "waits"
	w.fetch(records, share.Question{}, func(r share.Reply) {
		if r.Code == 0 {
			r.Code, w.incarnation, got = r.Parts[0].Code, r.Parts[0].Incarnation, share.FormatReceipts(r.Parts[0].Grants)
		}
		if r.Code != 0 {
			got = kerr.TypedErrorForCode(r.Code).Message
		}
	})
	if got != want {
		w.t.Fatalf("took %q, want %q", got, want)
	}
}

func (w *queueWorld) ack(how share.AckType, receipts string) *outcomes {
	part, o := w.part, new(outcomes)
	spans, _ := share.ParseReceipts(receipts)
	for _, s := range spans {
		part.Acks = append(part.Acks, share.Ack{Span: s, Incarnation: w.incarnation, Type: how})
	}
	w.m.Queues().Call(share.Call{Group: "q", Parts: []share.Part{part}}, func(r share.Reply) {
		if r.Code == 0 {
			r.Code = r.Parts[0].AckCode
		}
		o.add(kerr.TypedErrorForCode(r.Code))
	})
	return o
}

func (w *queueWorld) claim(pid int64, receipts string, edits ...func(*CommitIn)) *outcomes {
	in := CommitIn{
		Member: Member{Group: "q", Member: share.ClaimMember, Generation: 1}, Version: 6, PID: pid,
		TPs: []TP{TP(w.part.TP)}, Offsets: []Offset{{Metadata: receipts}}, Incarnations: []int64{w.incarnation},
	}
	for _, edit := range edits {
		edit(&in)
	}
	o := new(outcomes)
	w.m.Commit(in, func(codes []*kerr.Error, guard uint64) {
		if in.Guard = guard; guard != 0 {
			w.m.Commit(in, commitTo(o))
			return
		}
		o.add(codes[0])
	})
	return o
}

// mark writes a marker, and returns the function that tells the shard.
func (w *queueWorld) mark(pid int64, commit bool) func() {
	mk := batch.Marker{PID: pid, Commit: commit}
	at := w.j.marker(mk)
	return func() { w.m.OnMarker(0, at, mk) }
}

func (w *queueWorld) reset(start int64, done ...share.Span) *outcomes {
	o := new(outcomes)
	to := share.Queue{Group: "q", Partitions: []share.Progress{{TP: w.part.TP, Start: start, Done: done}}}
	w.m.Queues().Reset(to, codeTo[[]*kerr.Error](o))
	return o
}

func (w *queueWorld) deleteGroup() *outcomes {
	o := new(outcomes)
	w.m.Delete("q", o.add)
	return o
}

func (w *queueWorld) beat(member string, epoch int32, want *kerr.Error, topics ...string) (out queues.HeartbeatOut) {
	w.t.Helper()
	var o outcomes
	w.m.Queues().Heartbeat(queues.HeartbeatIn{Group: "q", Member: member, Epoch: epoch, Topics: topics},
		func(got queues.HeartbeatOut, code *kerr.Error) { out, o = got, append(o, code) })
	o.want(w.t, "heartbeat", want)
	return out
}

func (w *queueWorld) progress() (p share.Progress) {
	w.m.Queues().All(func(all []share.Queue) {
		if len(all) > 0 && len(all[0].Partitions) > 0 {
			p = all[0].Partitions[0]
		}
	})
	return p
}
