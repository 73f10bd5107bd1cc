package console

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"time"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
)

// nodeWait is how long a page waits for a node.
const nodeWait = 2 * time.Second

var (
	errDown = errors.New("it is down")
	errSlow = errors.New("no response within 2 s")
)

// visit is one request for a page.
type visit struct {
	*Console
	ctx     context.Context
	query   url.Values
	who     auth.Principal
	actor   audit.Actor
	private bool // it came through a listener: users and the content of records may be shown

	title    string
	menu     string // if not that of the route
	notices  []noticeCard
	recently string          // the time that the figures of producers cover
	missing  map[int32]error // nodes that sent no report; they are not asked again
	loading  bool            // a coordinator could not list all that it has
	withheld bool            // the page leaves out a topic or a group that the viewer may not describe
}

func (v *visit) may(op auth.Operation, kind auth.ResourceType, name string) bool {
	if op == auth.Read && kind == auth.Topic && v.cfg.IsJournal != nil && v.cfg.IsJournal(name) { // as for a Fetch
		op = auth.ClusterAction
		kind, name = auth.Cluster, auth.ClusterName
	}
	return v.cfg.Authorizer == nil || v.cfg.Authorizer.May(v.who, op, kind, name)
}

func (v *visit) seesCluster() bool          { return v.may(auth.Describe, auth.Cluster, auth.ClusterName) }
func (v *visit) seesTopic(name string) bool { return v.sees(auth.Topic, name) }
func (v *visit) seesGroup(id string) bool   { return v.sees(auth.Group, id) }

func (v *visit) sees(kind auth.ResourceType, name string) bool {
	may := v.may(auth.Describe, kind, name)
	v.withheld = v.withheld || !may
	return may
}

// topicFilter is seesTopic for many partitions of few topics.
func (v *visit) topicFilter() func(string) bool {
	known := map[string]bool{}
	return func(name string) bool {
		sees, ok := known[name]
		if !ok {
			sees = v.seesTopic(name)
			known[name] = sees
		}
		return sees
	}
}

// survey asks all nodes at once and returns the reports that arrive in time, by node id. Only this node is asked for
// the layout and the quotas.
func (v *visit) survey(q Query) []*Report {
	live, down := v.cfg.Source.Nodes()
	if v.missing == nil {
		v.missing = map[int32]error{}
	}
	for _, id := range down {
		v.missing[id] = errDown
	}
	live = slices.DeleteFunc(live, func(id int32) bool { return v.missing[id] != nil })

	ctx, cancel := context.WithCancelCause(v.ctx)
	defer cancel(nil)
	defer v.cfg.Clock.AfterFunc(nodeWait, func() { cancel(errSlow) }).Stop()

	type result struct {
		node   int32
		report *Report
		err    error
	}
	results := make(chan result, len(live))
	for _, id := range live {
		q := q
		q.Layout = q.Layout && id == v.cfg.Node
		q.Quotas = q.Quotas && id == v.cfg.Node
		go func() {
			r, err := v.cfg.Source.Ask(ctx, id, &q)
			results <- result{id, r, err}
		}()
	}

	var reports []*Report
	for range live {
		r := <-results
		if r.err != nil {
			v.missing[r.node] = cmp.Or(context.Cause(ctx), r.err)
			continue
		}
		r.report.doubtUnjudged()
		reports = append(reports, r.report)
		v.loading = v.loading || r.report.Loading
	}
	slices.SortFunc(reports, func(a, b *Report) int { return cmp.Compare(a.Node, b.Node) })
	return reports
}

// complete reports whether every node and coordinator has reported.
func (v *visit) complete() bool { return len(v.missing) == 0 && !v.loading }

// liveReported is complete but for the nodes that are known to be down. A partition of the transaction log that none
// of the others leads counts as loading.
func (v *visit) liveReported() bool {
	for _, why := range v.missing {
		if !errors.Is(why, errDown) {
			return false
		}
	}
	return !v.loading
}

type missingNode struct {
	ID  int32
	Why string
}

func (v *visit) missingNodes() (out []missingNode) {
	for _, id := range slices.Sorted(maps.Keys(v.missing)) {
		out = append(out, missingNode{id, v.missing[id].Error()})
	}
	return out
}

// collect joins one list of all reports.
func collect[T any](reports []*Report, of func(*Report) []T) (all []T) {
	for _, r := range reports {
		all = append(all, of(r)...)
	}
	return all
}

// logsOf indexes the partitions that some node leads. Of two leaders the one that is further counts.
func logsOf(reports []*Report) map[TP]*Log {
	all := map[TP]*Log{}
	for _, t := range collect(reports, func(r *Report) []TopicLogs { return r.Logs }) {
		for i := range t.Logs {
			l := &t.Logs[i]
			if tp := (TP{t.Topic, l.Partition}); all[tp] == nil || all[tp].High < l.High {
				all[tp] = l
			}
		}
	}
	return all
}

func compareTPs(a, b TP) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}
