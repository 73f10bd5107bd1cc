package mirror

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/takeover"
	"sekali/internal/testkit"
)

// belowStart are groups whose offsets deleteAll deletes.
var belowStart = []struct {
	group, topic  string
	offset, start int64
	missed        bool
}{
	{"before the marker", "marker", 1, 2, false},
	{"before the aborted", "aborted", 4, 9, false},
	{"among the aborted", "aborted", 7, 9, false},
	{"before the last record", "aborted", 3, 9, true},
	{"before the plain record", "plain", 1, 2, true},
}

// deleteAll fills the source's topics, and deletes all of it. It calls meanwhile when each has only its offset 0.
//
//	marker    record, marker
//	aborted   record, marker, record, record, marker, 3 aborted records, marker
//	plain     record, record
func (p *pair) deleteAll(meanwhile func()) {
	t, ctx := p.t, p.t.Context()
	w, err := p.from.DB().Writer(ctx, "first")
	must(t, err)

	p.from.write("plain", "0")
	must(t, w.Transact(ctx, func(tx *sekali.Tx) error {
		for _, topic := range []string{"marker", "aborted"} {
			_, err := tx.Append(ctx, topic, record(0, "0"))
			must(t, err)
		}
		meanwhile()
		return nil
	}))
	p.from.Records("aborted") // waits for the markers

	p.from.write("plain", "1")
	p.from.write("aborted", "2")
	p.from.transact("3", "aborted")
	err = w.Transact(ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(ctx, "aborted", record(0, "5"), record(0, "6"), record(0, "7"))
		must(t, err)
		return errAbort
	})
	wantError(t, "the setup", err, errAbort.Error())
	p.from.Records("aborted")

	for _, g := range belowStart {
		p.from.commit(g.group, g.topic, g.offset)
		p.from.purge(g.topic, g.start)
	}
}

// namedSource names itself as the command does, and so gets the stored offsets of groups.
func (s *site) namedSource(opts []kgo.Opt) *source.Client {
	c, err := source.New(append(opts, kgo.SoftwareNameAndVersion("sekali", "0"))...)
	must(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

// fetchAt returns what a consumer of Kafka's gets at an offset of partition 0.
func (s *site) fetchAt(topic string, offset int64) kmsg.FetchResponseTopicPartition {
	s.t.Helper()
	topics, err := s.c.Topics(s.t.Context())
	must(s.t, err)

	part := kmsg.NewFetchRequestTopicPartition()
	part.FetchOffset, part.PartitionMaxBytes = offset, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}

	resp, err := req.RequestWith(s.t.Context(), s.c.Kafka())
	must(s.t, err)
	return resp.Topics[0].Partitions[0]
}

// lost returns what group describe shows as lost for a group with one offset, or -1 if it is not told.
func (s *site) lost(group string) int64 {
	asked := kmsg.NewOffsetFetchRequestGroup()
	asked.Group = group
	fronttag.Mark(&asked.UnknownTags)
	req := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{asked}}

	resp, err := req.RequestWith(s.t.Context(), s.c.Kafka())
	must(s.t, err)
	if unread, ok := fronttag.UnreadOf(&resp.Groups[0].Topics[0].Partitions[0].UnknownTags); ok {
		return unread.Lost
	}
	return -1
}

// wantResumed checks that the groups of belowStart go on at the log start, except those whose loss the source has told.
func (s *site) wantResumed(told bool) {
	s.t.Helper()
	for _, topic := range []string{"marker", "aborted", "plain"} {
		s.write(topic, "after the takeover")
	}

	for _, g := range belowStart {
		got := s.fetchAt(g.topic, g.offset)
		if g.missed && told {
			if got.ErrorCode != kerr.OffsetOutOfRange.Code {
				s.t.Errorf("the group %s has missed a record, and gets the code %d", g.group, got.ErrorCode)
			}
			s.wantOffset("a loss", g.group, g.topic, g.offset)
			continue
		}

		if !bytes.Contains(got.RecordBatches, []byte("after the takeover")) {
			s.t.Errorf("the group %s does not get the new record, but the code %d", g.group, got.ErrorCode)
		}
		s.wantOffset("no loss", g.group, g.topic, g.start)
		if lost := s.lost(g.group); lost != 0 {
			s.t.Errorf("the group %s has lost %d offsets, want 0", g.group, lost)
		}
	}
}

func TestOnlyAGroupThatMissedARecordIsOutOfRangeOnTheTarget(t *testing.T) {
	for how, c := range map[string]struct{ copiedBefore, switches bool }{
		"first copy, promotion":     {false, false},
		"first copy, switch":        {false, true},
		"stopped mirror, promotion": {true, false},
		"stopped mirror, switch":    {true, true},
	} {
		t.Run(how, func(t *testing.T) {
			p := newPair(t, "marker", "aborted", "plain")
			src := p.from.namedSource(p.from.options(nil))
			p.deleteAll(func() {
				if c.copiedBefore {
					p.copyAll(mirror.Options{Source: src})
				}
			})

			p.run(mirror.Options{Source: src})
			if st := p.catchUp(); len(st.PossibleLosses) > 0 {
				t.Errorf("a source that tells its losses leaves doubts: %q", st.PossibleLosses)
			}
			if c.switches {
				_, err := takeover.Switch(t.Context(), src, p.to.c, name,
					takeover.SwitchOptions{Quiet: interval, Timeout: patience})
				must(t, err)
			} else {
				p.promote()
			}

			p.to.wantResumed(true)
			testkit.Eventually(t, "the report of the loss", func() bool { return p.to.lost("before the last record") > 0 })
		})
	}
}

// Apache Kafka has no feature level, and does not know which deleted offsets had records.
func TestNoGroupResetsOnTheTargetOfASourceThatCannotTell(t *testing.T) {
	withoutLevel := proxy(func(_ string, resp kmsg.Response) {
		if metadata, ok := resp.(*kmsg.MetadataResponse); ok {
			for i := range metadata.Topics {
				metadata.Topics[i].UnknownTags = kmsg.Tags{}
			}
		}
	})

	for how, copiedBefore := range map[string]bool{"first copy": false, "stopped mirror": true} {
		t.Run(how, func(t *testing.T) {
			p := newPair(t, "marker", "aborted", "plain")
			o := mirror.Options{Source: p.from.namedSource(withoutLevel.options(p.from))}
			p.deleteAll(func() {
				if copiedBefore {
					p.copyAll(o)
				}
			})

			const loss = `group "before the plain record" may have lost records: it has not read offsets 1 to 1 of plain-0, ` +
				"which the source has deleted"
			if st := p.copyAll(o); len(st.PossibleLosses) != len(belowStart) || !slices.Contains(st.PossibleLosses, loss) {
				t.Errorf("the status names the possible losses %q", st.PossibleLosses)
			}
			if plan := p.promote(); !slices.Contains(plan.Notes, loss) {
				t.Errorf("the promotion has the notes %q", plan.Notes)
			}
			p.to.wantResumed(false)
		})
	}
}
