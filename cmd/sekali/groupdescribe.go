package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"sekali/internal/cli/consume"
	"sekali/internal/cli/failfast"
	"sekali/internal/mirror/policy"
	"sekali/internal/share"
	"sekali/internal/share/grouphold"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// groupDescribeCmd shows groups whole.
type groupDescribeCmd struct {
	clientFlags
	Groups []string `arg:"" optional:"" name:"group" help:"All groups, if none is named."`
	JSON   bool     `name:"json" help:"JSON instead of tables."`
}

// describedGroup is a group as group describe shows it. Epoch is -1 for groups of the classic protocol.
type describedGroup struct {
	Group       string            `json:"group"`
	Base64      string            `json:"group_base64,omitempty"`
	Type        string            `json:"type"`
	State       string            `json:"state"`
	Assignor    string            `json:"assignor"`
	Epoch       int32             `json:"epoch"`
	Coordinator int32             `json:"coordinator"`
	Members     []describedMember `json:"members"`
	Offsets     []describedOffset `json:"offsets"`
	Lag         int64             `json:"lag"` // of all partitions whose lag is known; -1 if that is 0 but others may lag
	unreadFigures

	Cause     string `json:"cause,omitempty"` // why it stands still
	Diagnosis string `json:"diagnosis,omitempty"`
	Worker    string `json:"worker,omitempty"` // one that runs without being a member
	nextStep  string
	withheld  bool // it reads a topic that the user may not describe

	Dropped int64 `json:"dropped,omitempty"` // of a queue
	Parked  int64 `json:"parked,omitempty"`
	dead    int64
	holds   bool  // retention by time waits for it; only a survey fills it in
	endsErr error // why the ends of some partitions are unknown

	hold grouphold.Hold // only group describe fills it in
}

// absentState is Kafka's state of a group that does not exist. Such a group is described if it holds a topic.
const absentState = "Dead"

// describedMember is a member as group describe shows it. Epoch is -1 in groups of the classic protocol.
type describedMember struct {
	ID         string            `json:"member"`
	Instance   string            `json:"instance,omitempty"`
	Client     string            `json:"client"`
	Host       string            `json:"host"`
	Epoch      int32             `json:"epoch"`
	Partitions []topicPartitions `json:"partitions"`
	Protocol   string            `json:"protocol,omitempty"` // only in a consumer group that has classic members
}

// describedOffset is a partition that the group has committed or is reading; what is not known is -1.
type describedOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed_offset"`
	End       int64  `json:"end_offset"`
	Lag       int64  `json:"lag"`
	Metadata  string `json:"metadata,omitempty"`
	Member    string `json:"member,omitempty"`
	Error     string `json:"error,omitempty"`
	unreadFigures

	Queue *queueBacklog `json:"queue,omitempty"`
}

// Run prints the groups; one that is missing is told in the error beside the others.
func (c *groupDescribeCmd) Run(io streams) error {
	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		all, err := describeGroups(ctx, cl, c.Groups)
		for _, g := range all {
			g.discountDuplicates(ctx, cl)
			g.addUnread(ctx, cl, true)
			g.markUnknown()

			// The hold takes another right, and a list of all groups would leave a denial for each in the audit log.
			if len(c.Groups) > 0 && g.Type != share.Type && !c.JSON {
				g.hold, _ = policy.ReadGroupHold(ctx, cl, g.Group)
			}
		}
		return unwrapShards(
			printDescribed(io, c.JSON, all, err, func(io streams, g *describedGroup) error { return g.print(io) }))
	})
}

// discountDuplicates takes the dropped duplicates at the end of each partition out of the lag: most consumers never
// commit past them.
func (g *describedGroup) discountDuplicates(ctx context.Context, cl *kgo.Client) {
	starts, ends := consume.Offsets{}, consume.Offsets{}
	for _, o := range g.Offsets {
		if p := (consume.Partition{Topic: o.Topic, Number: o.Partition}); o.Lag > 0 && g.Type != share.Type {
			starts[p], ends[p] = o.End-o.Lag, o.End
		}
	}
	_ = consume.TrimDuplicates(ctx, cl, starts, ends) // otherwise the lag counts to the end of the log
	for i := range g.Offsets {
		o := &g.Offsets[i]
		if end, ok := ends[consume.Partition{Topic: o.Topic, Number: o.Partition}]; ok {
			o.Lag -= o.End - end
			g.Lag -= o.End - end
		}
	}
}

// describeGroups gathers what is known of groups.
func describeGroups(ctx context.Context, cl *kgo.Client, names []string) ([]*describedGroup, error) {
	listed, err := groupQuery{names: names}.list(ctx, cl)
	if err != nil && len(listed) == 0 {
		return nil, err
	}
	if len(names) == 0 {
		names = listed.Groups()
	}
	all, errs := []*describedGroup{}, []error{err}
	for _, name := range names {
		l, known := listed[name]
		if !known && err != nil {
			errs = append(errs, fmt.Errorf("%s: its coordinator may be unavailable", cell(name)))
			continue
		} else if !known {
			if h, _ := policy.ReadGroupHold(ctx, cl, name); h.HasAny() {
				all = append(all, &describedGroup{Group: name, Base64: exactName(name), State: absentState, Epoch: -1,
					Coordinator: -1, Members: []describedMember{}, Offsets: []describedOffset{}})
				continue
			}

			errs = append(errs, fmt.Errorf("%s: no such group; see: sekali group list", cell(name)))
			continue
		}
		g, err := describeGroup(ctx, cl, l)
		if err != nil {
			errs = append(errs, fmt.Errorf("describe %s: %w", cell(name), unwrapShards(err)))
			continue
		}
		if all = append(all, g); g.endsErr != nil {
			errs = append(errs, fmt.Errorf("describe %s: %w", cell(name), g.endsErr))
		}
	}
	return all, errors.Join(errs...)
}

func describeGroup(ctx context.Context, cl *kgo.Client, l kadm.ListedGroup) (*describedGroup, error) {
	return failfast.Coordinator(ctx, func() (*describedGroup, error) { return describeGroupOnce(ctx, cl, l) })
}

func describeGroupOnce(ctx context.Context, cl *kgo.Client, l kadm.ListedGroup) (*describedGroup, error) {
	g := &describedGroup{Group: l.Group, Type: l.GroupType, State: l.State, Epoch: -1, Coordinator: l.Coordinator,
		Base64: exactName(l.Group), Members: []describedMember{}, Offsets: []describedOffset{}}
	if l.GroupType == share.Type {
		return g, g.queue(ctx, cl)
	}
	adm, owner := kadm.NewClient(cl), map[string]map[int32]string{}
	var err error
	if l.GroupType == "consumer" {
		err = g.consumer(ctx, adm, owner)
	} else {
		err = g.classic(ctx, adm, owner)
	}
	if err != nil {
		return nil, err
	}
	return g, g.addOffsets(ctx, adm, owner)
}

// classic adds the members of a group of the classic protocol.
func (g *describedGroup) classic(ctx context.Context, adm *kadm.Client, owner map[string]map[int32]string) error {
	described, err := adm.DescribeGroups(ctx, g.Group)
	if err != nil {
		return err
	}
	d := described[g.Group]
	if d.Err != nil {
		return explain(d.Err, d.ErrMessage)
	}
	g.State, g.Assignor = d.State, d.Protocol
	for _, m := range d.Members {
		set := kadm.TopicsSet{}
		if a, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range a.Topics {
				set.Add(t.Topic, t.Partitions...)
			}
		}
		g.addMember(describedMember{ID: m.MemberID, Instance: orNothing(m.InstanceID), Client: m.ClientID, Host: m.ClientHost,
			Epoch: -1, Partitions: topicsOf(set)}, owner)
	}
	return nil
}

// consumer adds the members of a group of the consumer protocol.
func (g *describedGroup) consumer(ctx context.Context, adm *kadm.Client, owner map[string]map[int32]string) error {
	described, err := adm.DescribeConsumerGroups(ctx, g.Group)
	if err != nil {
		return err
	}
	d := described[g.Group]
	if d.Err != nil {
		return d.Err
	}
	g.State, g.Assignor, g.Epoch = d.State, d.AssignorName, d.Epoch
	isClassic := func(m kadm.ConsumerGroupMember) bool { return m.MemberType == 0 }
	mixed := slices.ContainsFunc(d.Members, isClassic)
	for _, m := range d.Members {
		protocol := ""
		if isClassic(m) {
			protocol = "classic"
		} else if mixed {
			protocol = "consumer"
		}
		g.addMember(describedMember{ID: m.MemberID, Instance: orNothing(m.InstanceID), Client: m.ClientID, Host: m.ClientHost,
			Epoch: m.MemberEpoch, Partitions: topicsOf(m.Assignment), Protocol: protocol}, owner)
	}
	return nil
}

func (g *describedGroup) addMember(m describedMember, owner map[string]map[int32]string) {
	g.Members = append(g.Members, m)
	for _, t := range m.Partitions {
		if owner[t.Name] == nil {
			owner[t.Name] = map[int32]string{}
		}
		for _, p := range t.Partitions {
			owner[t.Name][p] = m.ID
		}
	}
}

func orNothing(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// addOffsets adds what is committed and what is assigned, with the ends of the partitions.
func (g *describedGroup) addOffsets(ctx context.Context, adm *kadm.Client, owner map[string]map[int32]string) error {
	committed, err := adm.FetchOffsets(ctx, g.Group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	set := kadm.TopicsSet{}
	committed.Each(func(o kadm.OffsetResponse) { set.Add(o.Topic, o.Partition) })
	for name, partitions := range owner {
		for p := range partitions {
			set.Add(name, p)
		}
	}
	if len(set) == 0 {
		return nil
	}
	ends, err := adm.ListEndOffsets(ctx, set.Topics()...)
	g.endsErr = explainOffsets(ctx, adm, err, set.Topics()...)

	var starts kadm.ListedOffsets // without them, the lag also counts deleted offsets
	if err == nil {
		starts, _ = adm.ListStartOffsets(ctx, set.Topics()...)
	}

	for _, t := range set.Sorted() {
		for _, p := range t.Partitions {
			o := describedOffset{Topic: t.Topic, Partition: p, Committed: -1, End: -1, Lag: -1, Member: owner[t.Topic][p]}
			if r, ok := committed.Lookup(t.Topic, p); ok {
				o.Committed, o.Metadata = r.At, r.Metadata
			}
			o.setEnd(ends, err)
			if o.Committed >= 0 && o.Committed <= o.End {
				start, _ := starts.Lookup(t.Topic, p)
				o.Lag = max(o.End-max(o.Committed, start.Offset), 0)
				g.Lag += o.Lag
			}
			g.Offsets = append(g.Offsets, o)
		}
	}
	return nil
}

// setEnd takes the end of the partition from a listing, which has returned err.
func (o *describedOffset) setEnd(ends kadm.ListedOffsets, err error) {
	switch end, ok := ends.Lookup(o.Topic, o.Partition); {
	case !ok:
		o.Error = whyUnlisted(err)
	case end.Err != nil:
		o.Error = end.Err.Error()
	default:
		o.End = end.Offset
	}
}

func (g *describedGroup) print(io streams) error {
	if g.Type == "" && g.State == absentState {
		fmt.Fprintf(io.out, "%s  no members or offsets, so it holds every record of its topics\n", cell(g.Group))
		printHold(io, g.Group, g.hold)
		return nil
	}

	lag := known(g.Lag)
	if g.Lag < 0 {
		lag = "unknown"
	} else if g.lagIsPartial() {
		lag = "at least " + lag
	}
	fmt.Fprintf(io.out, "%s  %s, %s, %d members, lag %s\n", cell(g.Group), g.Type, g.State, len(g.Members), lag)
	if g.withheld {
		fmt.Fprintln(io.out, "left out: the topics that you may not describe")
	}
	g.printUnread(io)
	printHold(io, g.Group, g.hold)
	if g.Assignor != "" {
		fmt.Fprintf(io.out, "assignor: %s\n", cell(g.Assignor))
	}
	var members, offsets [][]string
	for _, m := range g.Members {
		n := 0
		for _, t := range m.Partitions {
			n += len(t.Partitions)
		}
		row := []string{m.ID, orDash(m.Instance), m.Client, m.Host, strconv.Itoa(n)}
		if m.Protocol != "" {
			row = append(row, m.Protocol)
		}
		members = append(members, row)
	}
	for _, o := range g.Offsets {
		offsets = append(offsets, []string{o.Topic, strconv.Itoa(int(o.Partition)), known(o.Committed), known(o.End),
			known(o.Lag), orDash(o.Member), o.Error})
	}
	if len(members) > 0 {
		head := []string{"MEMBER", "INSTANCE", "CLIENT", "HOST", "PARTITIONS", "PROTOCOL"}
		if err := printTable(io.out, head[:len(members[0])], members); err != nil {
			return err
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	if g.Type == share.Type {
		return g.printProgress(io)
	}
	return printTable(io.out, []string{"TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "MEMBER", "ERROR"}, offsets)
}

// known is a number, or a dash for -1.
func known(n int64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}
