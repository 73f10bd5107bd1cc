package mirror

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/mirror"
	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/takeover"
	"sekali/sekalitest"
)

// omitting makes topics unknown. Unless listsIDs is set, it also lists no transactional id.
func omitting(listsIDs bool, topics ...string) proxy {
	return func(_ string, resp kmsg.Response) {
		switch r := resp.(type) {
		case *kmsg.MetadataResponse:
			for i, t := range r.Topics {
				if t.Topic != nil && slices.Contains(topics, *t.Topic) {
					r.Topics[i] = kmsg.MetadataResponseTopic{Topic: t.Topic, ErrorCode: kerr.UnknownTopicOrPartition.Code}
				}
			}
		case *kmsg.ListTransactionsResponse:
			if !listsIDs {
				r.TransactionStates = nil
			}
		}
	}
}

func (p *pair) switchFrom(src *source.Client) (takeover.Plan, error) {
	return takeover.Switch(p.t.Context(), src, p.to.c, name, takeover.SwitchOptions{Quiet: interval, Timeout: patience})
}

func wantOmitted(t *testing.T, err error, topic string) {
	t.Helper()
	if wantError(t, "M4", err, "shows no topic "+topic); !errors.Is(err, source.ErrOmitted) {
		t.Fatal(err)
	}
}

func TestSourceOmitsItsOffsets(t *testing.T) {
	p := newPair(t, "a")
	p.from.write("a", "0", "1")
	src := omitting(true, cut.OffsetsTopic, cut.StateTopic).source(p.from)
	m := p.run(mirror.Options{Source: src})
	p.catchUp() // so far it could be a new cluster
	p.from.commit("g", "a", 1)
	p.awaitObstacle(`has the group "g", but shows no topic`)
	_, err := p.switchFrom(src)
	wantOmitted(t, err, cut.OffsetsTopic)
	m.stop()
	wantOmitted(t, p.run(mirror.Options{Source: src}).exit(), cut.OffsetsTopic)

	p.run(mirror.Options{Source: src, Loose: true})
	p.catchUp()
	plan, err := p.switchFrom(src)
	if err != nil || len(plan.Notes) > 0 {
		t.Fatalf("%+v, %v", plan, err)
	}
	p.to.wantOffset("M11", "g", "a", 1)
}

func TestSourceOmitsItsTransactionLog(t *testing.T) {
	p := newPair(t, "a")
	p.from.transact("1", "a")
	for _, listsIDs := range []bool{true, false, false} { // the last run has the marker from the one before
		o := mirror.Options{Source: omitting(listsIDs, cut.StateTopic).source(p.from)}
		wantOmitted(t, p.run(o).exit(), cut.StateTopic)
	}
	p.wantRisk("M4", "no cut")
}

// A site that has taken over has markers, and may never have needed a transaction log.
func TestSealedMarkersNeedNoTransactionLog(t *testing.T) {
	p := newPair(t, "a")
	p.from.transact("1", "a")
	p.copyAll(mirror.Options{})
	p.promote()
	next := &pair{t, p.to, newSite(t)}
	next.copyAll(mirror.Options{Source: omitting(true, cut.StateTopic).source(p.to)})
	next.promote()
	next.to.wantValues("M4", "a", "1")
}

func TestSwitchAsksTheCoordinators(t *testing.T) {
	p := newPair(t, "a")
	p.from.write("a", "0", "1")
	p.from.commit("g", "a", 1)
	p.from.commit("local", "a", 1)
	p.run(mirror.Options{ExcludeGroups: "local"})
	p.catchUp()
	var ahead proxy = func(_ string, resp kmsg.Response) {
		if r, ok := resp.(*kmsg.OffsetFetchResponse); ok {
			for _, g := range r.Groups {
				g.Topics[0].Partitions[0].Offset++
			}
		}
	}
	p.wantSwitchFromWaits(ahead.source(p.from), interval, `group "g" has the offset 2 in a-0 at its coordinator`)
	plan, err := p.switchFrom(p.from.asSource(t, nil))
	must(t, err)
	wantError(t, "a switch", errors.New(strings.Join(plan.Notes, "\n")), `on the source: "local"`)
}

func TestSwitchNamesGroupsThatItMayNotDescribe(t *testing.T) {
	t.Parallel()
	p := &pair{t, newSite(t, sekalitest.Topic("a", 1),
		sekalitest.Set("authorizer.class.name", "acl"), sekalitest.Set("allow.everyone.if.no.acl.found", "true"),
	), newSite(t)}
	p.from.write("a", "0")
	p.from.commit("g", "a", 1)
	_, err := p.from.admin.CreateACLs(t.Context(), kadm.NewACLs().Groups("g").Deny("User:ANONYMOUS").DenyHosts("*").
		Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral))
	must(t, err)
	p.run(mirror.Options{NoACLs: true})
	p.catchUp()
	plan, err := p.switchFrom(p.from.asSource(t, nil))
	must(t, err)
	wantError(t, "a switch", errors.New(strings.Join(plan.Notes, "\n")), `needs Describe on them: "g"`)
	p.to.wantOffset("M11", "g", "a", 1)
}

func TestTombstonesThatStayForEver(t *testing.T) {
	p := newPair(t, "a")
	p.from.write("a", "1")
	var forever proxy = func(_ string, resp kmsg.Response) {
		if r, ok := resp.(*kmsg.DescribeConfigsResponse); ok {
			for i, c := range r.Resources[0].Configs {
				if c.Name == "delete.retention.ms" {
					r.Resources[0].Configs[i].Value = new("-1")
				}
			}
		}
	}
	p.copyAll(mirror.Options{Source: forever.source(p.from)})
	p.wantSame("a")
	described, err := p.to.admin.DescribeTopicConfigs(t.Context(), "a")
	must(t, err)
	if !slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
		return c.Key == "delete.retention.ms" && c.MaybeValue() == "3155760000000"
	}) {
		t.Error("M13: the copy does not keep its tombstones for 100 years")
	}
}
