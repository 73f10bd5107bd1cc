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

	Cause   string // the title of its diagnosis
	Concern diagnosis.Concern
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

// tone is that of a badge: the group's concern if there is one, and otherwise the given tone.
func (r groupRow) tone(fine string) string {
	switch r.Concern {
	case diagnosis.Fine:
		return fine
	case diagnosis.Noted:
		return "info"
	}
	return "warn"
}

// Badge is the state of the group.
func (r groupRow) Badge() badge {
	switch {
	case r.Type == share.Type:
		return r.queueBadge()
	case r.Worker != nil:
		return badge{r.tone("good"), "Running"}
	case r.State == "Stable":
		return badge{r.tone("good"), r.State}
	case r.State == "Empty", r.State == "Dead":
		return badge{r.tone(""), r.State}
	}
	return badge{r.tone("info"), r.State}
}

// lagOf counts as sekali group describe does: from a committed offset to the end of the log, without the deleted
// offsets, and without the dropped duplicates at that end.
func lagOf(offset int64, l *Log) int64 {
	end := l.High
	if l.Stable == l.High {
		end -= l.Dropped
	}
	return max(end-max(offset, l.Start), 0)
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

// lagIsUnknown also holds if the offset lies past the end of the log. The log's report may be the older one, so the
// coordinator must have its doubts too.
func (c *Committed) lagIsUnknown(l *Log) bool {
	return c.Queue == nil && !c.Measured && c.Offset > l.High || c.Undecided && c.lag(l) > 0
}

// groupsIn are the groups of all nodes by id, each once, also while its coordinator changes.
func groupsIn(reports []*Report) []Group {
	all := collect(reports, func(r *Report) []Group { return r.Groups })
	slices.SortStableFunc(all, func(a, b Group) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(all, func(a, b Group) bool { return a.ID == b.ID })
}

// newGroupRow sums the lag of a group over the topics that the viewer sees.
func newGroupRow(g Group, logs map[TP]*Log, sees func(topic string) bool) groupRow {
	r, topics := groupRow{Group: g}, map[string]bool{}
	if g.unjudged {
		r.Concern = diagnosis.Noted
	}

	for _, c := range g.Offsets {
		if !sees(c.TP.Topic) {
			r.Partial, r.Unread.Unknown = true, true
			continue
		}

		topics[c.TP.Topic] = true
		r.Unread.add(&c)
		r.Concern = max(r.Concern, c.Concern)
		if c.Offset < 0 && c.Queue == nil {
			r.Unplaced++
			r.Partial = r.Partial || !c.Measured
		}
		if c.Queue != nil {
			r.Sum.add(c.Queue)
		}
		if l := logs[c.TP]; l != nil && !c.lagIsUnknown(l) {
			r.Lag += c.lag(l)
		} else {
			r.Partial = true
		}
	}

	if d := g.Diagnosis; d != nil && sees(d.Topic) {
		r.Cause = d.Title()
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
	LagUnknown bool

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
	explained
}

// explained is the diagnosis on the page of a group or a queue.
type explained struct {
	Diagnosis *diagnosis.Diagnosis
	Tone      string
	Readable  bool // the viewer may read the record at which the group stands
	Blocked   *Log // that record's partition, if an open transaction blocks it at its last stable offset
}

func (v *visit) explain(row *groupRow, partitions []offsetRow) explained {
	d := row.Diagnosis.ShownTo(v.may)
	if d == nil {
		return explained{}
	}

	e := explained{Diagnosis: d, Tone: row.tone("info"), Readable: v.may(auth.Read, auth.Topic, d.Topic)}
	for _, p := range partitions {
		if d.Blocked && p.TP == (TP{d.Topic, d.Number}) && p.Log != nil && p.Log.Stable < p.Log.High {
			e.Blocked = p.Log
		}
	}
	return e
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
				r.Lag, r.LagUnknown = c.lag(r.Log), c.lagIsUnknown(r.Log)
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
	return groupPage{
		Row: row, Members: paged(v, "members", g.Members), explained: v.explain(&row, rows),
		Offsets: searched(v, rows, func(r *offsetRow) []string { return []string{r.TP.Topic} }),
	}, nil
}
