package console

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/notice"
	"sekali/internal/share"
)

type groupRow struct {
	Group
	Topics   int
	Lag      int64
	Unread   unread
	Sum      Backlog // of a queue
	Partial  bool    // the lag of some partition is not known, so Lag is a lower bound
	Unplaced int     // partitions without an offset
	Listed   bool    // the viewer may list it, but not describe it

	Cause diagnosis.Cause // if it stands still
}

// unread is what a consumer group has not read in some partitions.
type unread struct {
	Oldest  time.Duration
	Lost    int64
	Unknown bool // for one of them
}

func (u *unread) add(c *Committed) {
	u.Oldest = max(u.Oldest, c.Oldest)
	u.Lost += c.Lost
	u.Unknown = u.Unknown || !c.Measured
}

// Badge is the state of the group.
func (r groupRow) Badge() badge {
	if r.Type == share.Type {
		return r.queueBadge()
	}

	running := "good"
	if r.Cause != "" && !r.Cause.MayBeHealthy() {
		running = "warn"
	}
	if r.Worker != nil {
		return badge{running, "Running"}
	}

	switch r.State {
	case "Stable":
		return badge{running, r.State}
	case "Empty", "Dead":
		return badge{"", r.State}
	}
	return badge{"info", r.State}
}

// lagOf counts as sekali group describe does: from a committed offset to the end of the log, without the dropped
// duplicates at that end.
func lagOf(offset int64, l *Log) int64 {
	end := l.High
	if l.Stable == l.High {
		end -= l.Dropped
	}
	return max(end-offset, 0)
}

// lag is lagOf, or for a queue the offsets below the high watermark that are not done.
func (c *Committed) lag(l *Log) int64 {
	if c.Queue != nil {
		return max(l.High-c.Offset-c.Queue.Done, 0)
	}
	if c.Offset < 0 {
		return c.Lag
	}
	if c.ClearTo >= l.High { // the coordinator's replica may have had an earlier end
		return 0
	}
	return lagOf(c.Offset, l)
}

// beyond reports whether the offset lies past the end of the log. The log's report may be the older one, so the
// coordinator must have its doubts too.
func (c *Committed) beyond(l *Log) bool { return c.Queue == nil && !c.Measured && c.Offset > l.High }

// groupsIn are the groups of all nodes by id, each once, also while its coordinator changes.
func groupsIn(reports []*Report) []Group {
	all := collect(reports, func(r *Report) []Group { return r.Groups })
	slices.SortStableFunc(all, func(a, b Group) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(all, func(a, b Group) bool { return a.ID == b.ID })
}

// newGroupRow sums the lag of a group over the topics that count.
func newGroupRow(g Group, logs map[TP]*Log, counts func(topic string) bool) groupRow {
	r, topics := groupRow{Group: g}, map[string]bool{}
	for _, c := range g.Offsets {
		if !counts(c.TP.Topic) {
			continue
		}

		topics[c.TP.Topic] = true
		r.Unread.add(&c)
		if c.Offset < 0 && c.Queue == nil {
			r.Unplaced++
			r.Partial = r.Partial || !c.Measured
		}
		if c.Queue != nil {
			r.Sum.add(c.Queue)
		}
		if l := logs[c.TP]; l != nil && !c.beyond(l) {
			r.Lag += c.lag(l)
		} else {
			r.Partial = true
		}
	}

	if d := g.Diagnosis; d != nil && counts(d.Topic) {
		r.Cause = d.Cause
	}
	r.Topics = len(topics)
	return r
}

func sortByLag(rows []groupRow) {
	slices.SortStableFunc(rows, func(a, b groupRow) int { return cmp.Compare(b.Lag, a.Lag) })
}

func (v *visit) groups() (any, *failure) {
	return v.listGroups(Query{Groups: true, Unread: true, Logs: true}, false), nil
}

// listGroups lists the queues, or the other groups.
func (v *visit) listGroups(q Query, queues bool) *list[groupRow] {
	q.Notices = true
	reports := v.survey(q)

	page := "groups"
	if queues {
		page = "queues"
	}
	v.notices = v.noticeCards(reports, listedOn(page))

	logs := logsOf(reports)
	sees, lists := v.topicFilter(), v.seesCluster()

	var rows []groupRow
	for _, g := range groupsIn(reports) {
		if isQueue := g.Type == share.Type; isQueue != queues {
			continue
		}
		if v.seesGroup(g.ID) {
			rows = append(rows, newGroupRow(g, logs, sees))
		} else if lists {
			rows = append(rows, groupRow{Group: Group{ID: g.ID, Type: g.Type, State: g.State}, Listed: true})
		}
	}

	sortByLag(rows)
	return searched(v, rows, func(r *groupRow) []string { return []string{r.ID} })
}

type offsetRow struct {
	Beyond bool // the offset lies past the end of the log

	TP     TP
	Offset int64 // -1: none is committed
	Log    *Log
	Lag    int64
	Unread unread
	Member *Member
	Queue  *Backlog
}

type groupPage struct {
	Row     groupRow
	Offsets *list[offsetRow]
	Members *list[Member]

	Diagnosis *diagnosis.Diagnosis
	Readable  bool // the viewer may read the record at which the group stands
}

func (v *visit) group() (any, *failure) {
	id := v.query.Get("id")
	if v.query.Has("escaped") { // from the search form: a browser would alter line ends and bytes that are not UTF-8
		id, _ = url.QueryUnescape(v.query.Get("escaped"))
	}
	if !v.seesGroup(id) {
		return nil, v.denied(auth.Describe, auth.Group, id)
	}

	reports := v.survey(Query{Groups: true, Members: true, Unread: true, Group: id, Logs: true, Notices: true})
	found := groupsIn(reports)
	if len(found) == 0 && !v.complete() {
		return nil, unavailable("The group's coordinator may be among the nodes that did not report.")
	} else if len(found) == 0 {
		return nil, notFound("No such group",
			"A group exists while it has members or committed offsets, and a queue until it is deleted.")
	}

	g := found[0]
	logs, sees := logsOf(reports), v.topicFilter()
	v.title = id
	v.notices = v.noticeCards(reports, func(n *notice.Notice) bool { return id != "" && n.Group == notice.Clip(id) })

	// A partition gets a row if a member is assigned to it, or if the group has or needs an offset there.
	byTP := map[TP]offsetRow{}
	for i := range g.Members {
		m := &g.Members[i]
		m.Assigned = slices.DeleteFunc(m.Assigned, func(tp TP) bool { return !sees(tp.Topic) })
		for _, tp := range m.Assigned {
			byTP[tp] = offsetRow{TP: tp, Offset: -1, Log: logs[tp], Unread: unread{Unknown: true}, Member: m}
		}
	}

	for _, c := range g.Offsets {
		if sees(c.TP.Topic) {
			r := offsetRow{TP: c.TP, Offset: c.Offset, Log: logs[c.TP], Member: byTP[c.TP].Member, Queue: c.Queue}
			r.Unread.add(&c)
			if r.Log != nil {
				r.Lag, r.Beyond = c.lag(r.Log), c.beyond(r.Log)
			}
			byTP[c.TP] = r
		}
	}

	rows := slices.SortedFunc(maps.Values(byTP), func(a, b offsetRow) int { return compareTPs(a.TP, b.TP) })
	row := newGroupRow(g, logs, sees)
	if g.Type == share.Type {
		return v.queuePage(row, rows), nil
	}

	row.Unread.Unknown = row.Unread.Unknown || row.Topics == 0
	verdict := g.Diagnosis.ShownTo(v.may)
	return groupPage{
		Row: row, Members: paged(v, "members", g.Members),
		Diagnosis: verdict, Readable: verdict != nil && v.may(auth.Read, auth.Topic, verdict.Topic),
		Offsets: searched(v, rows, func(r *offsetRow) []string { return []string{r.TP.Topic} }),
	}, nil
}
