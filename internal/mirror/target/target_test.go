package target_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/batch"
	"sekali/internal/engine"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/target"
	"sekali/sekalitest"
)

const (
	journal     = target.JournalPrefix + "dr"
	sourceEpoch = 900
	sourceTime  = 1_600_000_000_000
	patience    = time.Minute
)

var (
	first, second = target.Owner{Name: "dr", Generation: 1}, target.Owner{Name: "dr", Generation: 2}
	t0            = target.Partition{Topic: "t"}
)

// records is a batch of the source. Each value is also its record's key and message id.
func records(offset int64, attrs batch.Attrs, pid int64, seq int32, values ...string) []byte {
	b := batch.Builder{BaseTime: sourceTime}
	for _, v := range values {
		b.Add(batch.Record{Key: []byte(v), Value: []byte(v), Headers: []batch.Header{{Key: "message-id", Value: []byte(v)}}})
	}
	v := b.Done(attrs, pid, 0, seq)
	v.Stamp(offset, sourceEpoch)
	return v
}

func plain(offset int64, values ...string) []byte { return records(offset, 0, -1, -1, values...) }
func seal(offset int64) []byte                    { return target.AppendSeal(nil, offset, sourceTime) }

func want(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

func equal(t *testing.T, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

// settled repeats a call while its error is retriable.
func settled(call func() error) error {
	err := call()
	for ends := time.Now().Add(patience); target.Retriable(err) && !errors.Is(err, target.ErrIDsFull) &&
		time.Now().Before(ends); err = call() {
		time.Sleep(5 * time.Millisecond)
	}
	return err
}

// site is a target with a journal and the mirrored topic t, both of the first generation.
type site struct {
	*sekalitest.Broker
	t *testing.T
	c *target.Client
	w *target.Writer
}

func startSite(t *testing.T, settings map[string]string, o ...sekalitest.Option) *site {
	t.Helper()
	b := sekalitest.Start(t, o...)
	c, err := target.New(kgo.SeedBrokers(b.Addrs()...), kgo.AlwaysRetryEOF(),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
	want(t, err, nil)
	t.Cleanup(c.Close)
	s := &site{b, t, c, c.As(first)}
	want(t, settled(func() error { _, err := c.Check(t.Context()); return err }), nil)
	want(t, errors.Join(s.w.Create(t.Context(),
		[]target.NewTopic{{Name: journal, Partitions: 1}, {Name: "t", Partitions: 1, Settings: settings}})...), nil)
	s.end(t0)
	return s
}

// onBoth runs a test on one node and on three.
func onBoth(t *testing.T, settings map[string]string, test func(*testing.T, *site)) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			test(t, startSite(t, settings, sekalitest.Nodes(nodes)))
		})
	}
}

func (s *site) try(a target.Append) (r target.Result) {
	r.Err = settled(func() error { r = s.w.Append(s.t.Context(), []target.Append{a})[0]; return r.Err })
	return r
}

func appendOf(batches ...[]byte) target.Append {
	return target.Append{Partition: t0, End: batch.View(batches[0]).BaseOffset(), Batches: slices.Concat(batches...)}
}

func (s *site) put(batches ...[]byte) {
	s.t.Helper()
	r := s.try(appendOf(batches...))
	if !errors.Is(r.Err, target.ErrMoved) { // which a repeat gets
		want(s.t, r.Err, nil)
	}
	equal(s.t, r.End, batch.View(batches[len(batches)-1]).LastOffset()+1)
}

func (s *site) end(p target.Partition) int64 {
	s.t.Helper()
	var r target.Result
	want(s.t, settled(func() error { r = s.w.Ends(s.t.Context(), []target.Partition{p})[0]; return r.Err }), nil)
	return r.End
}

func (s *site) release(topic string) {
	s.t.Helper()
	want(s.t, settled(func() error { return s.w.Release(s.t.Context(), []string{topic})[0] }), nil)
}

func (s *site) trim(offset int64) error {
	return settled(func() error { return s.w.Trim(s.t.Context(), []target.Position{{Partition: t0, Offset: offset}})[0] })
}

func (s *site) commit(offset int64) error {
	return settled(func() error {
		return s.w.CommitOffsets(s.t.Context(), "g", map[target.Partition]target.Offset{t0: {Offset: offset, Metadata: "m"}})
	})
}

func (s *site) values(topic string) (all []string) {
	for _, r := range s.Records(topic) {
		all = append(all, string(r.Value))
	}
	return all
}

func (s *site) crash() {
	s.PowerCut()
	s.Restart()
}

func TestBatchesKeepOffsetsAndBytes(t *testing.T) {
	onBoth(t, map[string]string{"max.message.bytes": "100", "segment.bytes": "1048576"}, func(t *testing.T, s *site) {
		const far = 5 << 30
		sent := [][]byte{
			records(0, 0, 7, 40, "a", "b"), target.AppendFiller(nil, 2, far), records(far, 0, 7, 3, "c"),
			plain(far+1, strings.Repeat("d", 400<<10)),
		}
		s.put(sent...)
		s.crash()
		equal(t, s.try(appendOf(sent...)), target.Result{End: far + 2, Err: target.ErrMoved})
		var stored []byte
		for next := int64(0); next < far+2; {
			var page target.Page
			want(t, settled(func() (err error) { page, err = s.c.Read(t.Context(), t0, next, 1); return err }), nil)
			v := batch.View(page.Batches)
			if v.LeaderEpoch() >= sourceEpoch || v.GivenUp() {
				t.Fatalf("offset %d has the epoch %d, or passes for a repair", next, v.LeaderEpoch())
			}
			if v.Stamp(next, sourceEpoch); target.IsFiller(v) {
				v.Stamp(next, 0)
			}
			stored, next = append(stored, v...), v.LastOffset()+1
		}
		equal(t, bytes.Equal(stored, slices.Concat(sent...)), true)
		equal(t, len(s.values("t")), 4)

		damaged := plain(far+3, "f")
		damaged[len(damaged)-1]++
		for _, bad := range [][]byte{damaged, plain(far+4, "gap"), plain(far+2, "overlap"), damaged[:30]} {
			want(t, s.try(appendOf(plain(far+2, "e"), bad)).Err, target.ErrRejected)
		}
		want(t, s.trim(far), nil)
		equal(t, s.end(t0), far+2)
		equal(t, s.c.Bounds(t.Context(), []target.Partition{t0}), []target.Bounds{{Start: far, End: far + 2}})
	})
}

func TestWrittenModeIsFlushed(t *testing.T) {
	t.Parallel()
	s := startSite(t, nil, sekalitest.Set("sekali.durability", "written"))
	s.put(plain(0, "a"))
	want(t, s.commit(1), nil)
	want(t, s.try(target.Append{Partition: target.Partition{Topic: journal}, Batches: plain(0, "noted")}).Err, nil)
	s.put(plain(1, "b"))
	s.crash()
	equal(t, s.end(t0), 2)
	offsets, err := s.c.GroupOffsets(t.Context(), "g")
	want(t, err, nil)
	equal(t, offsets[t0].Offset, 1)
}

func TestClientsCannotWrite(t *testing.T) {
	onBoth(t, nil, func(t *testing.T, s *site) {
		ctx, record := t.Context(), sekali.Record{Value: []byte("own")}
		s.put(plain(0, "a"))
		_, err := s.DB().Append(ctx, "t", record)
		want(t, err, kerr.PolicyViolation)
		writer, err := s.DB().Writer(ctx, "x")
		want(t, err, nil)
		write := func(tx *sekali.Tx) error { _, err := tx.Append(ctx, "t", record); return err }
		want(t, writer.Transact(ctx, write), kerr.PolicyViolation)

		resp, err := http.Post(s.URL()+"/v1/topics/t/records", "application/json",
			strings.NewReader(`{"records":[{"value":"own"}]}`))
		want(t, err, nil)
		defer func() { _ = resp.Body.Close() }()
		if body, _ := io.ReadAll(resp.Body); !bytes.Contains(body, []byte("belongs to a mirror")) {
			t.Fatalf("HTTP: %s %s", resp.Status, body)
		}

		added, err := (&kmsg.AddPartitionsToTxnRequest{TransactionalID: "x",
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}}}).RequestWith(ctx, s.c.Kafka())
		want(t, err, nil)
		equal(t, added.Topics[0].Partitions[0].ErrorCode, kerr.PolicyViolation.Code)
		marked, err := (&kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: 7,
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}}}}).
			RequestWith(ctx, s.c.Kafka())
		want(t, err, nil)
		equal(t, marked.Markers[0].Topics[0].Partitions[0].ErrorCode, kerr.PolicyViolation.Code)

		s.put(seal(1))
		s.release("t")
		s.release("t")
		want(t, writer.Transact(ctx, write), nil)
		equal(t, s.values("t"), "[a own]")
	})
}

func TestClientsCannotAdminister(t *testing.T) {
	onBoth(t, nil, func(t *testing.T, s *site) {
		ctx, adm := t.Context(), kadm.NewClient(s.c.Kafka())
		s.put(plain(0, "a"))
		deleted, _ := adm.DeleteRecords(ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 1}}})
		want(t, deleted.Error(), kerr.PolicyViolation)
		grown, _ := adm.UpdatePartitions(ctx, 2, "t")
		want(t, grown.Error(), kerr.PolicyViolation)
		_, err := adm.CreateTopic(ctx, 1, -1, map[string]*string{"sekali.mirror": new("dr/1")}, "u")
		want(t, err, kerr.PolicyViolation)
		for change, wanted := range map[kadm.AlterConfig]error{
			{Name: "retention.ms", Value: new("1")}:        kerr.PolicyViolation,
			{Name: "sekali.mirror", Op: kadm.DeleteConfig}: kerr.PolicyViolation,
			{Name: "min.insync.replicas", Value: new("1")}: nil,
		} {
			altered, err := adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, "t")
			want(t, err, nil)
			want(t, altered[0].Err, wanted)
		}
		replaced, err := adm.AlterTopicConfigsState(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("1")}}, "t")
		want(t, err, nil)
		want(t, replaced[0].Err, kerr.PolicyViolation)
		_, err = adm.AlterTopicConfigsState(ctx, nil, "t") // it leaves the owner, who goes on below
		want(t, err, nil)

		want(t, s.w.Grow(ctx, "t", 2), nil)
		want(t, s.w.Configure(ctx, "t", map[string]*string{"cleanup.policy": new("compact")}), nil)
		want(t, s.trim(1), nil)
		equal(t, s.end(target.Partition{Topic: "t", Partition: 1}), 0)
		listed, err := adm.ListTopics(ctx)
		want(t, err, nil)
		equal(t, listed.Names(), "[t]")
	})
}

func TestOlderGenerationIsFenced(t *testing.T) {
	onBoth(t, nil, func(t *testing.T, s *site) {
		ctx, next := t.Context(), *s
		s.put(plain(0, "a"))
		next.w = s.c.As(second)
		claims := []target.Claim{{Topic: journal, From: first}, {Topic: "t", From: first}}
		want(t, errors.Join(next.w.Claim(ctx, claims)...), nil)
		want(t, next.w.Claim(ctx, claims)[0], target.ErrFenced) // a rival that has chosen the same generation
		equal(t, next.end(t0), 1)
		topics, err := s.c.Topics(ctx)
		want(t, err, nil)
		equal(t, topics["t"].Owner, second)

		for range 2 { // before the release and after it
			_, acls := s.w.Request(ctx, new(kmsg.DeleteACLsRequest))
			for _, err := range []error{
				s.try(appendOf(plain(1, "late"))).Err, s.commit(0), s.commit(-1), s.trim(1), acls, s.w.Grow(ctx, "t", 2),
				s.w.Claim(ctx, []target.Claim{{Topic: "t"}})[0], s.w.Release(ctx, []string{"t"})[0],
				s.w.Create(ctx, []target.NewTopic{{Name: "u", Partitions: 1}})[0],
			} {
				want(t, err, target.ErrFenced)
			}
			next.release("t")
		}
		want(t, next.trim(1), target.ErrFenced)
		want(t, next.w.Configure(ctx, "t", map[string]*string{"retention.ms": new("1")}), target.ErrFenced)
		equal(t, s.values("t"), "[a]")
	})
}

func TestCopiedTransactionStaysOpen(t *testing.T) {
	onBoth(t, nil, func(t *testing.T, s *site) {
		_, err := s.DB().Writer(t.Context(), "x") // so that a start reconciles
		want(t, err, nil)
		s.put(records(0, batch.AttrTransactional, 7, 0, "kept"), records(1, batch.AttrTransactional, 8, 0, "aborted"))
		s.crash()
		equal(t, s.end(t0), 2)
		open, errs := s.c.OpenTransactions(t.Context(), []target.Partition{t0})
		want(t, errs[0], nil)
		equal(t, open[0], "[{7 0 -1 0} {8 0 -1 1}]")
		commit := target.AppendEnd(nil, 2, open[0][0], true, sourceTime)
		want(t, s.try(appendOf(commit, seal(3))).Err, target.ErrRejected)
		s.put(commit, target.AppendEnd(nil, 3, open[0][1], false, sourceTime), seal(4))
		equal(t, s.values("t"), "[kept]")

		// The source has deleted the rest of a transaction before the mirror saw it.
		s.put(records(5, batch.AttrTransactional, 9, 0, "undecided"))
		want(t, s.trim(6), nil)
		s.put(target.AppendFiller(nil, 6, 19), seal(19), plain(20, "later"))
		equal(t, s.values("t"), "[later]")
	})
}

func TestUndoneAdoptionKeepsATransaction(t *testing.T) {
	onBoth(t, nil, func(t *testing.T, s *site) {
		ctx, own := t.Context(), target.Partition{Topic: "own"}
		want(t, s.DB().EnsureTopic(ctx, "own", 1, nil), nil)
		writer, err := s.DB().Writer(ctx, "x")
		want(t, err, nil)
		want(t, writer.Transact(ctx, func(tx *sekali.Tx) error {
			_, err := tx.Append(ctx, "own", sekali.Record{Value: []byte("a")})
			want(t, s.w.Claim(ctx, []target.Claim{{Topic: "own"}})[0], nil)
			equal(t, s.end(own), 1)
			return err
		}), nil)
		equal(t, s.end(own), 1)
		s.release("own")
		want(t, settled(func() error {
			if s.c.Bounds(ctx, []target.Partition{own})[0].End < 2 {
				return errors.New("the marker has not come")
			}
			return nil
		}), nil)
		equal(t, s.values("own"), "[a]")
	})
}

func TestGroupOffsets(t *testing.T) {
	onBoth(t, nil, func(t *testing.T, s *site) {
		ctx := t.Context()
		s.put(plain(0, "a"))
		for _, offset := range []int64{-1, 1, 0, -1} {
			want(t, s.commit(offset), nil)
			got, err := kadm.NewClient(s.c.Kafka()).FetchOffsets(ctx, "g")
			want(t, err, nil)
			if o, ok := got.Lookup("t", 0); ok != (offset >= 0) || ok && (o.At != offset || o.LeaderEpoch != -1) {
				t.Fatalf("after a commit of %d: %+v", offset, got)
			}
		}
		member, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs()...), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"),
			kgo.FetchMaxWait(50*time.Millisecond))
		want(t, err, nil)
		defer member.Close()
		want(t, member.PollFetches(ctx).Err(), nil)
		want(t, s.commit(0), target.ErrGroupBusy)
		want(t, s.commit(-1), target.ErrGroupBusy)
		var busy []string
		want(t, settled(func() (err error) { busy, err = s.c.BusyGroups(ctx); return err }), nil)
		equal(t, busy, "[g]")
	})
}

func TestAnOffsetThatNeverExpiresOnTheSourceStaysSo(t *testing.T) {
	t.Parallel()
	s := startSite(t, nil, sekalitest.Set("offsets.topic.num.partitions", "1"))
	stored := func(at int64, o target.Offset) (v kmsg.OffsetCommitValue) {
		want(t, s.w.CommitOffsets(t.Context(), "g", map[target.Partition]target.Offset{t0: o}), nil)
		page, err := s.c.Read(t.Context(), target.Partition{Topic: engine.OffsetsTopic}, at, 1)
		want(t, err, nil)
		want(t, batch.View(page.Batches).Records(func(r batch.Record) error { return v.ReadFrom(r.Value) }), nil)
		return v
	}
	equal(t, stored(0, target.Offset{Permanent: true}).ExpireTimestamp, int64(math.MaxInt64))
}

func TestNoIDIsDroppedInItsWindow(t *testing.T) {
	settings := map[string]string{"sekali.dedup.window.ms": "3600000", "sekali.dedup.max.ids": "3"}
	onBoth(t, settings, func(t *testing.T, s *site) {
		ctx := t.Context()

		// As a source, it tells the floor in turn.
		reports := func(floor int64) {
			t.Helper()
			want(t, settled(func() error {
				_, p, err := s.list("t", 0, fronttag.AskIDFloor)
				if err == nil && fronttag.IDFloorOf(&p.UnknownTags) != floor {
					return errors.New("another floor")
				}
				return err
			}), nil)
		}

		s.put(plain(0, "a", "b"), plain(2, "c"))
		reports(fronttag.AllIDs)

		more := appendOf(plain(3, "d", "e")) // beyond the limit, which binds only the copy's own writers
		more.IDFloor = 1
		equal(t, s.try(more).End, 5)
		want(t, s.w.Configure(ctx, "t", map[string]*string{"sekali.dedup.max.ids": new("2")}), nil)
		reports(1)

		s.put(seal(5))
		s.crash()
		s.release("t")
		for _, id := range []string{"b", "c", "d", "e"} {
			results, err := s.DB().Append(ctx, "t", sekali.Record{ID: id, Key: []byte(id), Value: []byte(id)})
			want(t, err, nil)
			equal(t, results[0].Duplicate, true)
		}
	})
}

func TestATargetBelowTheOldestLevelIsRejected(t *testing.T) {
	t.Parallel()
	old := sekalitest.Start(t, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "7"),
		sekalitest.Topic("t", 1))
	c, err := target.New(kgo.SeedBrokers(old.Addrs()...))
	want(t, err, nil)
	defer c.Close()

	want(t, settled(func() error { _, err := c.Topics(t.Context()); return err }), target.ErrUnsupported)
}

// list sends a tagged ListOffsets for the end of a partition to its leader.
func (s *site) list(topic string, partition int32, tag func(*kmsg.Tags)) (
	held bool, p kmsg.ListOffsetsResponseTopicPartition, err error) {
	meta, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).
		RequestWith(s.t.Context(), s.c.Kafka())
	if err != nil {
		return false, p, err
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: -1}}}}
	tag(&req.UnknownTags)
	resp, err := req.RequestWith(s.t.Context(), s.c.Kafka().Broker(int(meta.Topics[0].Partitions[partition].Leader)))
	if err != nil {
		return false, p, err
	}
	held, _ = fronttag.Held(&resp.UnknownTags)
	p = resp.Topics[0].Partitions[0]
	return held, p, kerr.ErrorForCode(p.ErrorCode)
}
