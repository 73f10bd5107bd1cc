package sekali_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali"
	"sekali/internal/share/grouphold"
	"sekali/internal/vfs"
)

// No life lasts until the first round in which a leader asks the readers.
func TestBriefLivesDeleteOnlyWhatHoldersHaveFinished(t *testing.T) {
	p := &briefProgram{bed: &bed{t: t, ctx: t.Context()}, disk: vfs.NewMem(), sizes: map[string]int64{}}
	p.start(0)
	for _, topic := range []string{"read", "taken"} {
		p.topic(topic, 1, map[string]string{"retention.ms": livesInMs(2), "internal.segment.bytes": "1024"})
		for range 3 {
			p.put(topic, p.record("k", string(make([]byte, 900)), ""))
		}
	}

	p.is("hold", p.ConfigureQueue(p.ctx, "g", map[string]string{grouphold.EnableSetting: "true"}), nil)
	var offsets kadm.Offsets
	offsets.AddOffset("read", 0, 1, -1)
	client := p.client()
	p.is("commit", kadm.NewClient(client).CommitAllOffsets(p.ctx, "g", offsets), nil)
	client.Close()

	p.is("queue", p.EnsureQueue(p.ctx, "q", "taken", nil), nil)
	jobs, err := p.Take(p.ctx, "q", "taken", sekali.TakeOptions{MaxRecords: 1})
	p.is("take", err, nil)
	p.is("accept", p.Accept(p.ctx, jobs[0].Receipt), nil)
	p.stop()

	const lives = 10
	for day := 1; day < lives; day++ {
		p.start(day)
		p.stop()
	}

	p.start(lives)
	defer p.stop()
	if read, taken := p.count("read"), p.count("taken"); read != 2 || taken != 2 {
		t.Errorf("the group's topic has %d records and the queue's %d, want the 2 that each has not finished", read, taken)
	}
}
