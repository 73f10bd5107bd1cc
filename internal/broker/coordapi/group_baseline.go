package coordapi

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/group"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// begin fills in where a group begins by its group.Baseline, in the partitions where it has no offset. With an error,
// the client must ask again: it would skip records otherwise.
func (s *Handlers) begin(r *api.Request, id string, all []position) *kerr.Error {
	var missing []position
	var tps []group.TP
	for _, p := range all {
		if p.topic != nil && *p.offset == -1 && p.partition >= 0 && int(p.partition) < len(p.topic.Partitions) {
			missing, tps = append(missing, p), append(tps, p.ofGroup())
		}
	}
	if len(missing) == 0 {
		return nil
	}

	report, code := api.Await(func(done func(group.BaselineReport, *kerr.Error)) {
		s.engine.Groups().Baselines(id, r.Header.ClientID, api.MemberHost(r.Caller), tps, done)
	})
	missing = slices.DeleteFunc(missing, func(p position) bool {
		return report.ByTopic[p.topic.Name].End(p.topic.ID, p.partition) == group.UnknownEnd
	})

	topics := map[store.TP]*store.Topic{}
	for _, p := range missing {
		topics[p.tp()] = p.topic
	}

	starts, undecided := s.logStarts(r.Caller.Context(), topics), tailAsks{}
	for _, p := range missing {
		start, known := starts[p.tp()]
		if replica := p.topic.Partitions[p.partition]; !known && replica != nil {
			start = plog.Tiered(replica).LogStart()
		}

		baseline := report.ByTopic[p.topic.Name]
		*p.offset = baseline.Begin(p.topic.ID, p.partition, start)
		older, member := baseline.End(p.topic.ID, p.partition), report.Begins[p.ofGroup()]
		if older > start && (member != "" || *p.offset < 0) {
			undecided[p.tp()] = tailAsk{p.topic, baseline, older, baseline.Start(p.partition), member}
		}
	}

	began := s.watchTails(r, id, undecided)
	for _, p := range missing {
		if offset, found := began[p.tp()]; found {
			*p.offset = offset
		}
	}
	return code
}

func (p position) ofGroup() group.TP {
	return group.TP{Topic: p.topic.Name, ID: p.topic.ID, Partition: p.partition}
}
