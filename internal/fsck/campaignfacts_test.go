package fsck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// facts are what clients are told of a data directory, each under a name that begins with the topic, group or id it is
// about. Two starts of a directory that was not damaged tell the same.
type facts map[string]string

// listen gathers what a daemon tells of everything that the story was told before. What it does last changes the
// directory, unless it recognises what it has done already.
func (s *story) listen(b *bed) facts {
	f := facts{}
	note := func(name string, value any, err error) {
		if err != nil {
			value = "error: " + err.Error()
		}
		f[name] = fmt.Sprint(value)
	}
	b.topics(note)
	for _, topic := range damagedTopics {
		b.read(topic, note)
		b.lookUps(topic, note)
	}
	for _, g := range s.groups {
		b.offsets(g, note)
	}
	for _, id := range s.ids {
		b.transaction(id, note)
	}
	for _, name := range slices.Sorted(maps.Keys(s.last)) {
		x := s.last[name]
		code, base, err := b.produce(x.topic, x.txn, slices.Clone(x.v))
		note(x.topic+" retry of "+name, fmt.Sprint("code ", code, " offset ", base), err)
	}
	for _, id := range slices.Sorted(maps.Keys(s.ended)) {
		x := s.ended[id]
		now, code, err := b.end(id, x.who, x.commit)
		note("id "+id+" EndTxn again", fmt.Sprint(now, " code ", code), err)
	}
	fresh, code, err := b.init("")
	note("producer id", fmt.Sprint("code ", code, ", new: ", fresh.pid > s.pidMax), err)
	for _, topic := range damagedTopics {
		one := batch.Builder{BaseTime: b.sim.Wall()}
		one.Add(batch.Record{Key: []byte("new"), Value: []byte("one")})
		code, _, err := b.produce(topic, "", one.Done(0, fresh.pid, fresh.epoch, 0))
		note(topic+" new record", fmt.Sprint("code ", code), err)
	}
	return f
}

type noter func(name string, value any, err error)

// topics notes what Metadata and DescribeConfigs say.
func (b *bed) topics(note noter) {
	r := kmsg.NewPtrMetadataRequest()
	r.Version, r.AllowAutoTopicCreation = 10, false
	a, err := answered[*kmsg.MetadataResponse](b, r)
	if err != nil {
		note("metadata", "", err)
		return
	}
	note("cluster", fmt.Sprint(*a.ClusterID, a.ControllerID), nil)
	for _, t := range a.Topics {
		note(*t.Topic+" id", fmt.Sprintf("%x, %d partitions", t.TopicID, len(t.Partitions)), nil)
	}
	d := kmsg.NewPtrDescribeConfigsRequest()
	d.Version = 4
	for _, topic := range damagedTopics {
		d.Resources = append(d.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic})
	}
	c, err := answered[*kmsg.DescribeConfigsResponse](b, d)
	if err != nil {
		note("settings", "", err)
		return
	}
	for _, r := range c.Resources {
		var set []string
		for _, x := range r.Configs {
			if x.Source == kmsg.ConfigSourceDynamicTopicConfig {
				set = append(set, x.Name+"="+*x.Value)
			}
		}
		note(r.ResourceName+" settings", set, nil)
	}
}

// read notes what both kinds of readers find in a topic.
func (b *bed) read(topic string, note noter) {
	for level, name := range []string{"records", "committed"} {
		start, err := b.offset(topic, -2, int8(level))
		if err != nil {
			note(topic+" "+name, "", err)
			continue
		}
		list, end, err := b.consume(topic, start, int8(level))
		note(topic+" "+name, strings.Join(list, "\n"), err)
		note(topic+" "+name+" end", end, err)
		if level == 0 {
			note(topic+" start", start, nil)
		}
	}
}

// consume reads from an offset on as a client does: it holds every batch against its checksum and drops what was
// aborted.
func (b *bed) consume(topic string, at int64, level int8) (list []string, end int64, err error) {
	for first := true; ; first = false {
		r := rawclient.Fetch(12, topic, 0, at)
		r.IsolationLevel = level
		a, err := answered[*kmsg.FetchResponse](b, r)
		if err != nil {
			return nil, 0, err
		}
		f := a.Topics[0].Partitions[0]
		if f.ErrorCode != 0 {
			return nil, 0, fmt.Errorf("fetch at %d: code %d", at, f.ErrorCode)
		}
		end := f.HighWatermark
		if level == 1 {
			end = f.LastStableOffset
		}
		if at >= end || len(f.RecordBatches) == 0 {
			if at < end {
				err = fmt.Errorf("fetch at %d: nothing below %d", at, end)
			}
			return list, end, err
		}
		aborted := map[int64]int64{}
		for _, x := range f.AbortedTransactions {
			if first, ok := aborted[x.ProducerID]; !ok || x.FirstOffset < first {
				aborted[x.ProducerID] = x.FirstOffset
			}
		}
		for rest := f.RecordBatches; len(rest) > 0; {
			v, r, err := batch.Next(rest)
			if err == nil {
				_, err = v.Validate(batch.Limits{})
			}
			if err != nil {
				return nil, 0, fmt.Errorf("%s at %d: %w", errUnreadable, at, err)
			}
			if v.BaseOffset() < at && !first {
				return nil, 0, fmt.Errorf("%s: %d where %d was expected", errUnreadable, v.BaseOffset(), at)
			}
			got, err := recordsOf(v, at, aborted)
			if err != nil {
				return nil, 0, err
			}
			first = false
			list, at, rest = append(list, got...), v.LastOffset()+1, r
		}
	}
}

// errUnreadable begins what a client finds wrong with a batch that it was sent: it does not pass it on.
const errUnreadable = "unreadable batch"

// recordsOf lists the records of one batch that count for a reader.
func recordsOf(v batch.View, at int64, aborted map[int64]int64) (list []string, err error) {
	pid, _ := v.Producer()
	if v.Attrs().Control() {
		delete(aborted, pid)
		return nil, nil
	}
	if first, ok := aborted[pid]; ok && v.Attrs().Transactional() && first <= v.LastOffset() {
		return nil, nil
	}
	err = v.Records(func(r batch.Record) error {
		if o := v.BaseOffset() + int64(r.OffsetDelta); o >= at {
			list = append(list, fmt.Sprintf("%d %s=%s", o, r.Key, r.Value))
		}
		return nil
	})
	return list, err
}

// lookUps notes offsets by time and by leader epoch.
func (b *bed) lookUps(topic string, note noter) {
	for i, wall := range []int64{homeWall + 30, homeWall + 80, homeWall + 3_600_050, homeWall + 3_600_100} {
		at, err := b.offset(topic, wall, 0)
		note(fmt.Sprint(topic, " offset at time ", i), at, err)
	}
	r := kmsg.NewPtrOffsetForLeaderEpochRequest()
	r.Version, r.ReplicaID = 3, -1
	t := kmsg.OffsetForLeaderEpochRequestTopic{Topic: topic}
	for epoch := int32(1); epoch < 5; epoch++ {
		t.Partitions = []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: epoch}}
		r.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{t}
		a, err := answered[*kmsg.OffsetForLeaderEpochResponse](b, r)
		if err != nil {
			note(fmt.Sprint(topic, " end of epoch ", epoch), "", err)
			continue
		}
		p := a.Topics[0].Partitions[0]
		note(fmt.Sprint(topic, " end of epoch ", epoch), fmt.Sprint("code ", p.ErrorCode, ": ", p.LeaderEpoch, " ",
			p.EndOffset), nil)
	}
}

// offsets notes what a group has committed.
func (b *bed) offsets(group string, note noter) {
	r := kmsg.NewPtrOffsetFetchRequest()
	r.Version, r.Group = 7, group
	for _, topic := range damagedTopics {
		r.Topics = append(r.Topics, kmsg.OffsetFetchRequestTopic{Topic: topic, Partitions: []int32{0}})
	}
	a, err := answered[*kmsg.OffsetFetchResponse](b, r)
	if err != nil || a.ErrorCode != 0 {
		note("group "+group, fmt.Sprint("code ", a.ErrorCode), err)
		return
	}
	var all []string
	for _, t := range a.Topics {
		p := t.Partitions[0]
		all = append(all, fmt.Sprint(t.Topic, " ", p.Offset, " code ", p.ErrorCode))
	}
	note("group "+group, all, nil)
}

// transaction notes the state of a transactional id.
func (b *bed) transaction(id string, note noter) {
	r := kmsg.NewPtrDescribeTransactionsRequest()
	r.TransactionalIDs = []string{id}
	a, err := answered[*kmsg.DescribeTransactionsResponse](b, r)
	if err != nil {
		note("id "+id, "", err)
		return
	}
	x := a.TransactionStates[0]
	note("id "+id, fmt.Sprint("code ", x.ErrorCode, " ", x.State, " ", x.ProducerID, " ", x.ProducerEpoch, " ", x.Topics),
		nil)
}

// differ lists the names under which two of them do not agree.
func (f facts) differ(g facts) (names []string) {
	for name, v := range f {
		if g[name] != v {
			names = append(names, name)
		}
	}
	for name := range g {
		if _, ok := f[name]; !ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
