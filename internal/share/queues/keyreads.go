package queues

import (
	"time"

	"sekali/internal/share"
)

// Only a leader reads keys, and only for a fetch. So where an ordered queue lacks them, or no worker fetches, the
// coordinator's node sends a fetch for no records itself (share.KeyReaderID).

// keysPatience is how long a queue may get none of the keys that it lacks, before their records count as due. They
// cannot be delivered either, as behind a damaged batch.
const keysPatience = 30 * time.Second

// WantedKeys are partitions of one topic in which an ordered queue needs such a fetch.
type WantedKeys struct {
	Group, Topic string
	Partitions   []int32
}

// WantedKeys lists those of the loaded shards.
func (s *Service) WantedKeys(done func([]WantedKeys)) {
	if !s.listed.Load() {
		done(nil)
		return
	}
	collect(s, (*group).wantedKeys, done)
}

func (g *group) wantedKeys() (all []WantedKeys) {
	if !g.settings().Ordered {
		return nil
	}

	for _, p := range g.sorted() {
		unattended := p.HasUnfinished() && g.shard.Now()-p.fetched >= workerStay
		if p.trimmed || !p.LacksKeys() && !unattended {
			continue
		}

		if len(all) == 0 || all[len(all)-1].Topic != p.Topic {
			all = append(all, WantedKeys{Group: g.id, Topic: p.Topic})
		}
		last := &all[len(all)-1]
		last.Partitions = append(last.Partitions, p.TP.Partition)
	}
	return all
}

// awaitsKeys returns share.DueWork.AwaitsKeys.
func (g *group) awaitsKeys(p *partition, set *share.Settings) bool {
	return set.Ordered && p.LacksKeys() && !p.trimmed && g.shard.Now()-p.keyed < keysPatience
}
