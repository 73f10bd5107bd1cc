package report

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/coord"
	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/cluster"
	"sekali/internal/group"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/unread"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/web/console"
)

// consoleReport is what this node knows of a query. It changes nothing, and starts no coordinator.
func (s *Reporter) consoleReport(q *console.Query) *console.Report {
	r := &console.Report{Node: s.nodeID, Judged: q.Unread || q.Late}
	if q.Health {
		s.reportHealth(r)
	}

	for t := range s.topicsOf(q) {
		if q.Layout {
			r.Layout = append(r.Layout, s.layoutOf(t, q.Topic != ""))
		}
		if q.Logs {
			r.Logs = append(r.Logs, s.logsOf(t))
		}
		if q.Held {
			r.Held = s.appendHeld(r.Held, t)
		}
		if q.Records != nil && q.Records.TP.Topic == t.Name {
			if l := s.servedLog(t, q.Records.TP.Partition); l != nil {
				r.Records = s.records(l, q.Records)
			}
		}
	}

	if q.Txns && !s.engine.Idle() {
		s.reportTxns(r)
	}
	if q.Groups && !s.engine.Idle() {
		s.reportGroups(r, q)
	}
	if (q.Groups || q.Queues) && !s.engine.Idle() {
		s.reportQueues(r, q)
		r.Loading = r.Loading || s.topology.LacksGroups()
	}
	if q.Late && !s.engine.Idle() {
		r.Late = s.late()
	}

	if q.Rejections {
		r.Rejections = s.clients.Rejections(telemetry.Steps * telemetry.Step)
	} else if q.Producers {
		r.Producers = s.clients.Summaries()
	}
	if len(q.Claims) > 0 {
		r.Claims = append(s.unread.Claims(q.Claims), s.clients.Claims(q.Claims)...)
	}
	if q.Notices {
		r.Notices = s.notices.List()
	}
	if q.Quotas {
		r.Quotas = s.quotas.Table().Entries()
	}
	if q.Usages {
		all := s.limiter.Usages()
		r.Usages = all[:min(len(all), console.UsagesMax)]
	}
	r.Histories = s.clients.Histories(q.Histories)
	return r
}

func (s *Reporter) reportHealth(r *console.Report) {
	r.Status = s.newReport()
	name, address := s.listener()
	if s.clustered {
		s.reportCluster(r.Status, name)
	} else {
		s.reportAlone(r.Status, address)
	}

	r.Status.Tier = s.Tier()
	r.Status.Trim()
	if total, usable, err := s.cfg.Store.FS.Free(s.store.Dir()); err == nil {
		r.DiskBytes, r.DiskFree = total, usable
	}
}

func (s *Reporter) topicsOf(q *console.Query) iter.Seq[*store.Topic] {
	return func(yield func(*store.Topic) bool) {
		for _, t := range s.store.Catalog().ByName {
			if (q.Topic == "" || q.Topic == t.Name) && !yield(t) {
				return
			}
		}
	}
}

// servedLog is the log of a partition that this node serves, else nil.
func (s *Reporter) servedLog(t *store.Topic, partition int32) *plog.Log {
	if partition < 0 || int(partition) >= len(t.Partitions) || api.Offline(t, partition) {
		return nil
	}
	if s.clustered && !s.core.Leads(t, partition) {
		return nil
	}
	return t.Partitions[partition]
}

func (s *Reporter) layoutOf(t *store.Topic, withSettings bool) console.Topic {
	ids := &t.Config.IDs
	idsMax, _ := strconv.ParseInt(strings.TrimSpace(t.Config.Value(store.IDSettingPrefix+"max.ids")), 10, 64)
	out := console.Topic{
		Name: t.Name, Internal: t.Internal || t.Name == api.WritesTopic,
		Partitions: make([]console.Placement, len(t.Partitions)),
		IDWindow:   time.Duration(ids.WindowMs) * time.Millisecond, IDsMax: idsMax,
	}

	var placed *cluster.Topic
	var view *cluster.View
	if s.clustered {
		view = s.core.View()
		placed = view.TopicByID(t.ID)
	}

	self := []int32{s.nodeID}
	for i := range out.Partitions {
		p := &out.Partitions[i]
		switch {
		case !s.clustered && api.Offline(t, int32(i)):
			*p = console.Placement{Leader: cluster.NoNode, Replicas: self}
		case !s.clustered:
			*p = console.Placement{Leader: s.nodeID, Replicas: self, ISR: self}
		case placed != nil && i < len(placed.Partitions) && placed.Partitions[i] != nil:
			at := placed.Partitions[i]
			*p = console.Placement{Leader: at.Leader, Replicas: at.Replicas}
			p.ISR, _ = view.SplitISR(at)
		default:
			p.Leader = cluster.NoNode
		}
	}

	if withSettings {
		for _, c := range settings.ShowFloor(s.settings.DescribeTopic(t.Config, nil, false, false), s.topology.Factor(t)) {
			value := settings.WithEffect(c, s.topology.Factor(t), s.clustered)
			out.Settings = append(out.Settings,
				console.Setting{Name: c.Name, Value: value, Own: c.Source == kmsg.ConfigSourceDynamicTopicConfig})
		}
	}
	return out
}

func (s *Reporter) logsOf(t *store.Topic) console.TopicLogs {
	out := console.TopicLogs{Topic: t.Name}
	for i := range int32(len(t.Partitions)) {
		if l := s.servedLog(t, i); l != nil {
			at, ids := s.unread.LocalEnds(t, i, l), l.IDStats()
			out.Logs = append(out.Logs, console.Log{
				Partition: i, Start: at.Start, Stable: at.Stable, High: at.High, Bytes: at.Bytes, IDs: ids.IDs, IDAge: ids.Age,
				Appended: at.Appended, Dropped: at.Dropped, RefusedStart: at.Refusal.Start, RefusedAge: at.Refusal.Age(s.clk),
			})
		}
	}
	return out
}

// appendHeld adds the partitions of a topic in which an open transaction holds the stable offset back. It takes the
// lock only of logs whose stable offset is behind.
func (s *Reporter) appendHeld(all []console.Held, t *store.Topic) []console.Held {
	for i := range int32(len(t.Partitions)) {
		l := s.servedLog(t, i)
		if l == nil {
			continue
		}
		at := l.Offsets()
		if at.Stable >= at.High {
			continue
		}

		// The first open transaction is named, and Behind counts the others. It stays -1 if none is open.
		h := console.Held{TP: console.TP{Topic: t.Name, Partition: i}, High: at.High, Behind: -1}
		l.OpenTxns(func(pid int64, epoch int16, first int64) bool {
			h.Behind++
			if h.Behind == 0 {
				h.PID, h.Epoch = pid, epoch
				h.First = first
			}
			return true
		})
		if h.Behind >= 0 && h.First < at.High {
			h.For = s.openAges.HeldFor(t.Name, i, at.Stable)
			all = append(all, h)
		}
	}
	return all
}

func (s *Reporter) reportTxns(r *console.Report) {
	r.Loading = r.Loading || s.topology.AdoptsTxns()
	open := coord.Filter{
		States: []coord.State{coord.Ongoing, coord.PrepareCommit, coord.PrepareAbort, coord.PrepareEpochFence}, LongerMs: -1,
	}
	infos, code := api.Await(func(done func([]coord.Info, *kerr.Error)) { s.engine.Txns().List(open, done) })
	r.Loading = r.Loading || code != nil

	now := s.clk.Wall()
	for _, in := range infos {
		t := console.Txn{
			ID: in.TxnID, State: in.State.String(), PID: in.PID, Epoch: in.Epoch, Decided: in.State != coord.Ongoing,
			Timeout: time.Duration(in.TimeoutMs) * time.Millisecond, Token: in.Prepared.Token.String(),
		}
		owner := s.notices.Owner(in.TxnID)
		t.Client = diagnosis.Client{ID: owner.ID, Host: owner.Host}
		if in.StartedMs >= 0 {
			t.Age = time.Duration(max(now-in.StartedMs, 0)) * time.Millisecond
		}
		for _, tp := range in.TPs {
			t.Partitions = append(t.Partitions, console.TP{Topic: tp.Topic, Partition: tp.Partition})
		}
		r.Txns = append(r.Txns, t)
	}
}

func (s *Reporter) reportGroups(r *console.Report, q *console.Query) {
	r.Loading = r.Loading || s.topology.AdoptsGroups() || (!s.clustered && !s.engine.Loaded())

	listed := make(chan []group.Summary, 1)
	s.engine.Groups().Summaries(func(all []group.Summary) { listed <- all })
	groups := slices.DeleteFunc(<-listed, func(g group.Summary) bool { return q.Members && g.Group != q.Group })

	if q.Unread && q.Topic != "" {
		groups = slices.DeleteFunc(groups, func(g group.Summary) bool { return !hasOffsetIn(&g, q.Topic) })
	}

	backlogs := map[string][]unread.GroupBacklog{}
	if q.Unread {
		backlogs = maps.Collect(unread.ByGroup(s.unread.Measure(context.Background(), groups)))
	}

	for i := range groups {
		g := &groups[i]
		out := console.Group{ID: g.Group, Type: g.Type, State: g.State, Size: g.Size, Worker: s.unread.Worker(g)}
		out.StagedBy = slices.Compact(slices.Sorted(maps.Values(g.Staged)))
		if q.Members {
			info, code := s.coordAPI.Group(g.Group)
			out.Members = consoleMembers(&info)
			s.unread.Diagnose(context.Background(), g, backlogs[g.Group])
			failed := code != nil && code != kerr.GroupIDNotFound
			r.Loading = r.Loading || failed
		}

		out.Offsets, out.Diagnosis = consoleOffsets(g, backlogs[g.Group]), unread.Verdict(backlogs[g.Group])
		r.Groups = append(r.Groups, out)
	}
}

func hasOffsetIn(g *group.Summary, topic string) bool {
	for tp := range g.Offsets {
		if tp.Topic == topic {
			return true
		}
	}
	return false
}

// consoleOffsets lists the partitions in which a group has an offset, and those that were measured without one.
func consoleOffsets(g *group.Summary, backlogs []unread.GroupBacklog) (all []console.Committed) {
	measured := make(map[console.TP]bool, len(backlogs))
	for i := range backlogs {
		at := &backlogs[i]
		c := console.Committed{
			TP: console.TP{Topic: at.TP().Topic, Partition: at.TP().Partition}, Offset: at.Offset,
			Measured: !at.Unknown, Oldest: at.Age, Lost: at.Lost, Lag: at.Lag, ClearTo: at.ClearTo,
			Undecided: at.Unknown && !at.Implied, Concern: at.Concern,
		}
		if at.Implied {
			c.Offset = -1
		}
		all, measured[c.TP] = append(all, c), true
	}

	for tp, at := range g.Offsets {
		if at.Offset.Offset >= 0 && !measured[consoleTP(tp)] {
			all = append(all, console.Committed{TP: consoleTP(tp), Offset: at.Offset.Offset})
		}
	}
	return all
}

func consoleTP(tp group.TP) console.TP { return console.TP{Topic: tp.Topic, Partition: tp.Partition} }

// consoleMembers lists a group's members with their partitions. The assignment of a classic member is opaque bytes,
// which can be decoded only if the group's protocol type is "consumer".
func consoleMembers(info *group.Info) (all []console.Member) {
	for _, m := range info.Members {
		out := console.Member{ID: m.Member, Instance: m.Instance, ClientID: m.ClientID}
		out.Host = strings.TrimPrefix(m.Host, "/")
		var classic kmsg.ConsumerMemberAssignment
		if m.Consumer != nil {
			for _, tp := range m.Consumer.Assigned {
				out.Assigned = append(out.Assigned, consoleTP(tp))
			}
		} else if info.ProtocolType == "consumer" && classic.ReadFrom(m.Assignment) == nil {
			for _, t := range classic.Topics {
				for _, p := range t.Partitions {
					out.Assigned = append(out.Assigned, console.TP{Topic: t.Topic, Partition: p})
				}
			}
		}
		all = append(all, out)
	}
	return all
}
