package export

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"sekali/batch"
	"sekali/internal/share"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

const kafkaStateTopic = "__share_group_state"

// Queue is a share group whose positions must be given to Kafka before its workers start.
type Queue struct {
	Group string `json:"group"`
	File  string `json:"file"` // lines of TOPIC,PARTITION,START for kafka-share-groups.sh --reset-offsets --from-file
	// Repeated is the number of finished offsets above those starts, which Kafka delivers again.
	Repeated int64 `json:"repeated_offsets"`
	// Early is the number of delayed and parked records, which Kafka delivers at once.
	Early int64 `json:"early_records"`
	// Letters is the number of open letters, which count as finished in Kafka.
	Letters int64 `json:"open_letters,omitzero"`
}

// readQueues returns the share groups. Open claims do not count, since the copy aborts their transactions.
func (s *source) readQueues() ([]*share.Stored, error) {
	if slices.ContainsFunc(s.topics, func(t store.TopicInfo) bool { return t.Imported && t.Name == kafkaStateTopic }) {
		return nil, errors.New("the share groups that came from Kafka are not converted yet: run the daemon until the " +
			"topic " + kafkaStateTopic + " is gone, and stop it")
	}

	type producer struct {
		partition int32
		id        int64
	}
	var replay share.Replay

	// A record of a transaction waits here until its marker, and counts only if that commits.
	open := map[producer][]batch.Record{}

	err := s.journal(offsetsTopic, func(p planned, v batch.View) error {
		pid, _ := v.Producer()
		by := producer{p.n, pid}
		if v.Attrs().Control() {
			m, err := batch.ParseMarker(v)
			if errors.Is(err, batch.ErrNoMarker) {
				return nil
			}
			for _, r := range open[by] {
				if m.Commit {
					err = cmp.Or(err, replay.Add(r.Key, r.Value))
				}
			}
			delete(open, by)
			return err
		}

		return v.Records(func(r batch.Record) error {
			switch {
			case !share.IsKey(r.Key) || v.BaseOffset()+int64(r.OffsetDelta) < s.start(p):
				// Not of a queue, or deleted.
			case v.Attrs().Transactional():
				open[by] = append(open[by], batch.Record{Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)})
			default:
				return replay.Add(r.Key, r.Value)
			}
			return nil
		})
	})
	return replay.Groups(), err
}

// spellOutDefaults adds to the settings of groups those defaults of queues that Kafka does not share. It removes
// the settings that Kafka would reject.
func (s *source) spellOutDefaults() {
	for _, set := range s.groups {
		maps.DeleteFunc(set, func(name, _ string) bool { return strings.HasPrefix(name, share.SettingPrefix) })
	}

	for _, g := range s.queues {
		set := share.NativeSettings()
		maps.Copy(set, s.groups[g.ID])
		s.groups[g.ID] = set
	}
}

// queues writes a file for each queue that has read an exported topic. Kafka ignores plain files in its log.dir.
func (x *exporter) queues() error {
	for _, g := range x.src.queues {
		q := Queue{Group: g.ID, File: path.Join(x.o.To, fmt.Sprintf("sekali-queue-%d.csv", len(x.rep.Queues)+1))}
		var lines []byte
		for _, t := range x.src.topics {
			fresh, known := g.Fresh[t.Name]
			leftOut := len(x.o.Topics) > 0 && !slices.Contains(x.o.Topics, t.Name)
			if !known || fresh.ID != t.ID || leftOut {
				continue
			}

			for _, p := range g.Positions(t.Name, t.Partitions) {
				start := max(p.Start, x.src.start(planned{topic: t.Name, n: p.Partition}))
				lines = fmt.Appendf(lines, "%s,%d,%d\n", t.Name, p.Partition, start)
				q.Early += p.Delayed + p.Parked
				q.Letters += p.Lettered
				for _, done := range p.Done {
					q.Repeated += max(done.Last+1-max(done.First, start), 0)
				}
			}
		}

		if lines == nil {
			continue
		}
		if err := vfs.WriteFileAtomic(x.o.FS, x.o.To, path.Base(q.File), lines); err != nil {
			return fmt.Errorf("export: queue %q: %w", g.ID, err)
		}
		x.rep.Queues = append(x.rep.Queues, q)
	}
	return nil
}
