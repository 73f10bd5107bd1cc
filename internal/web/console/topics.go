package console

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/base/shell"
)

// readersShown is how many groups a topic's page lists.
const readersShown = 10

type topicRow struct {
	Topic
	Factor                   int
	Offline, UnderReplicated int
	Offsets, Bytes           int64
	Remote                   int64 // bytes in the bucket
	Partial                  bool  // some leader has not reported
	IDs, IDFill              int64 // of all partitions; of the fullest, in percent
	IDAge                    time.Duration
}

// Badge is the worst that is wrong with a partition of the topic.
func (r topicRow) Badge() badge {
	switch {
	case r.Offline > 0:
		return badge{"bad", count(r.Offline) + " offline"}
	case r.UnderReplicated > 0:
		return badge{"warn", count(r.UnderReplicated) + " under-replicated"}
	}
	return badge{"good", "Healthy"}
}

func newTopicRow(t Topic, logs map[TP]*Log) topicRow {
	r := topicRow{Topic: t}
	for i, p := range t.Partitions {
		r.Factor = max(r.Factor, len(p.Replicas))
		if p.Leader < 0 {
			r.Offline++
		} else if len(p.ISR) < len(p.Replicas) {
			r.UnderReplicated++
		}

		l := logs[TP{t.Name, int32(i)}]
		if l == nil {
			r.Partial = true
			continue
		}
		r.Offsets += l.High - l.Start
		r.Bytes += l.Bytes
		r.IDs += l.IDs
		r.IDFill = max(r.IDFill, percent(l.IDs, t.IDsMax))
		r.IDAge = max(r.IDAge, l.IDAge)
	}
	return r
}

// topicRows are the topics that the viewer may see, by name, the internal ones last.
func (v *visit) topicRows(reports []*Report) (rows []topicRow) {
	logs, remote := logsOf(reports), map[string]int64{}
	if len(reports) > 0 && !slices.ContainsFunc(reports, func(r *Report) bool { return r.Status == nil }) {
		for _, t := range tierOf(reports).Topics {
			remote[t.Name] = t.RemoteBytes
		}
	}

	for _, t := range collect(reports, func(r *Report) []Topic { return r.Layout }) {
		if v.seesTopic(t.Name) {
			rows = append(rows, newTopicRow(t, logs))
			rows[len(rows)-1].Remote = remote[t.Name]
		}
	}

	slices.SortFunc(rows, func(a, b topicRow) int {
		switch {
		case a.Internal == b.Internal:
			return cmp.Compare(a.Name, b.Name)
		case a.Internal:
			return 1
		}
		return -1
	})
	return rows
}

type topicsPage struct {
	List      *list[topicRow]
	Sizes     bool
	Bootstrap string
}

func (v *visit) topics() (any, *failure) {
	rows := v.topicRows(v.survey(Query{Layout: true, Logs: true, Health: v.seesCluster()}))
	l := searched(v, rows, func(r *topicRow) []string { return []string{r.Name} })
	return topicsPage{l, v.seesCluster(), shell.Word(v.cfg.Bootstrap)}, nil
}

type partitionRow struct {
	Placement
	Number int32
	Log    *Log // nil: its leader has not reported
	IDFill int64
}

type topicPage struct {
	Row             topicRow
	List            *list[partitionRow]
	Readers         []groupRow
	Others          int
	Sizes, Readable bool
}

// oneTopic surveys the topic that a parameter names. Like a Kafka request, it does not reveal whether a topic exists
// that the viewer may not see.
func (v *visit) oneTopic(name string, q Query) (topicRow, []*Report, *failure) {
	missing := notFound("No such topic", "It may have been deleted. The list of topics has those that exist.")
	if name == "" {
		return topicRow{}, nil, missing
	}
	if !v.seesTopic(name) {
		return topicRow{}, nil, v.denied(auth.Describe, auth.Topic, name)
	}

	q.Layout, q.Topic = true, name
	reports := v.survey(q)
	if rows := v.topicRows(reports); len(rows) > 0 {
		v.title = name
		return rows[0], reports, nil
	}
	if v.missing[v.cfg.Node] != nil {
		return topicRow{}, nil, unavailable("This node did not report its topics.")
	}
	return topicRow{}, nil, missing
}

func unavailable(why string) *failure {
	return &failure{Status: http.StatusServiceUnavailable, Title: "Not available now", Text: why + " Load the page again."}
}

func (v *visit) topic() (any, *failure) {
	q := Query{Logs: true, Groups: true, Unread: true, Health: v.seesCluster()}
	t, reports, failed := v.oneTopic(v.query.Get("name"), q)
	if failed != nil {
		return nil, failed
	}
	if !v.may(auth.DescribeConfigs, auth.Topic, t.Name) {
		t.Settings = nil
	}

	logs, rows := logsOf(reports), make([]partitionRow, len(t.Partitions))
	for i, p := range t.Partitions {
		rows[i] = partitionRow{Placement: p, Number: int32(i), Log: logs[TP{t.Name, int32(i)}]}
		if l := rows[i].Log; l != nil {
			rows[i].IDFill = percent(l.IDs, t.IDsMax)
		}
	}

	p := topicPage{
		Row: t, List: paged(v, "page", rows), Sizes: v.seesCluster(), Readable: v.may(auth.Read, auth.Topic, t.Name),
	}
	for _, g := range groupsIn(reports) {
		g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(c Committed) bool { return c.TP.Topic != t.Name })
		if len(g.Offsets) > 0 && v.seesGroup(g.ID) {
			p.Readers = append(p.Readers, newGroupRow(g, logs, func(topic string) bool { return topic == t.Name }))
		}
	}
	sortByLag(p.Readers)
	if len(p.Readers) > readersShown {
		p.Others = len(p.Readers) - readersShown
		p.Readers = p.Readers[:readersShown]
	}
	return p, nil
}
