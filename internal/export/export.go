// Package export puts the partitions of a stopped data directory under a stopped broker of Apache Kafka whose topics
// exist. Every record keeps its offset and its bytes. What belongs to the two clusters apart is made to fit: topic ids
// and the newest leader epoch are Kafka's, transactions that were open are aborted in the copy, and nothing is left of
// who has written: Kafka gives out producer ids of its own, and one it gives out again must not meet the sequence
// numbers of its first owner. Committed offsets are written anew from what holds.
//
// The source is read and never changed. In the target, new directories are made beside the old ones in StageDir, a name
// with which Kafka does not start, and take their place when all of them are durable.
package export

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/base/buf"
	"sekali/internal/blob"
	"sekali/internal/clock"
	"sekali/internal/mirror/owner"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// Options say what goes where. The caller keeps daemons away from From; Run keeps them and Kafka away from To.
type Options struct {
	From, To string   // a data directory, and a log.dir of Kafka
	Topics   []string // nil: all, and the committed offsets
	Replace  bool     // partitions of Kafka that hold records may be replaced
	Defaults store.TopicConfig
	FS       vfs.FS
	Clock    clock.Clock
	// Begin is told how many bytes of logs there are, Read how many more have been read. Nil: nobody listens.
	Begin, Read func(bytes int64)
	// Bucket has the old records of tiered topics. Nil: the default one, in From.
	Bucket blob.Store
}

// Partition is what became of one partition.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"log_start_offset"`
	End       int64  `json:"log_end_offset"` // exclusive, the markers of aborted transactions counted
	Batches   int64  `json:"batches"`
	Bytes     int64  `json:"bytes"`
	Aborted   int    `json:"transactions_aborted"` // that were open
}

// Report is what was exported.
type Report struct {
	Partitions []Partition `json:"partitions"`
	Groups     int         `json:"groups"`  // with committed offsets
	Offsets    int         `json:"offsets"` // committed ones

	// MissingSettings are, by topic, the settings that the source has and Kafka's topic has not. An export copies no
	// settings, and Kafka applies its own retention to the copy.
	MissingSettings map[string]map[string]string `json:"missing_settings,omitempty"`
	// MissingGroupSettings are the same by group.
	MissingGroupSettings map[string]map[string]string `json:"missing_group_settings,omitempty"`
	// MissingQuotas are the client quotas that the source has and Kafka has not.
	MissingQuotas []Quota `json:"missing_quotas,omitempty"`
	// Queues are the share groups of the exported topics.
	Queues []Queue `json:"queues,omitempty"`
}

// offsetsTopic is not copied: its records are written anew.
const offsetsTopic = "__consumer_offsets"

// Run exports. After an error the target is as it was, or does not start in Kafka until the next Run has ended what was
// begun. Between partitions it looks whether ctx has ended.
func Run(ctx context.Context, o Options) (rep *Report, err error) {
	src, err := openSource(&o)
	if err != nil {
		return nil, err
	}
	dst, err := openTarget(&o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, dst.close()) }()
	plan, err := plan(&o, src, dst)
	if err != nil {
		return nil, err
	}
	x := &exporter{o: &o, src: src, dst: dst, rep: &Report{Partitions: []Partition{}}}
	x.rep.MissingSettings = missingSettings(src, dst, plan)
	if o.Topics == nil {
		x.rep.MissingGroupSettings = missingGroupSettings(src, dst)
		x.rep.MissingQuotas = missingQuotas(src, dst)
	}
	if x.shared, err = plog.NewShared(1<<20, 64, buf.New(16<<20)); err != nil {
		return nil, fmt.Errorf("export: %w", err)
	}
	defer x.shared.Close()
	if err := dst.stage(); err != nil {
		return nil, err
	}
	if err := x.all(ctx, plan); err != nil {
		return nil, errors.Join(err, dst.restore())
	}
	if err := dst.replace(); err != nil {
		return nil, errors.Join(err, dst.restore())
	}
	return x.rep, nil
}

// exporter is one Run under way.
type exporter struct {
	o      *Options
	src    *source
	dst    *target
	shared *plog.Shared
	rep    *Report
}

func (x *exporter) all(ctx context.Context, plan []planned) error {
	var offsets []planned
	for _, p := range plan {
		if p.topic == offsetsTopic {
			offsets = append(offsets, p)
			continue
		}
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("export: %w", err)
		}
		if err := x.partition(ctx, p); err != nil {
			return fmt.Errorf("export: %s: %w", p.name(), err)
		}
	}
	if err := x.queues(); err != nil || len(offsets) == 0 {
		return err
	}
	if err := x.offsets(offsets); err != nil {
		return fmt.Errorf("export: committed offsets: %w", err)
	}
	return nil
}

// planned is a partition that Kafka has and that is to be made anew.
type planned struct {
	topic string
	n     int32
	set   map[string]string // settings of the topic in the source
	epoch int32             // the newest leader epoch that Kafka knows there
}

func (p planned) name() string { return store.TP{Topic: p.topic, Partition: p.n}.String() }

// plan matches the topics of the source with those of Kafka and tells all at once what is in the way.
func plan(o *Options, src *source, dst *target) (all []planned, err error) {
	var wrong []error
	for _, name := range o.Topics {
		if name != offsetsTopic && !slices.ContainsFunc(src.topics, func(t store.TopicInfo) bool { return t.Name == name }) {
			wrong = append(wrong, fmt.Errorf("there is no topic %s in %s", name, o.From))
		}
	}
	for _, t := range src.topics {
		if t.Internal && t.Name != offsetsTopic || len(o.Topics) > 0 && !slices.Contains(o.Topics, t.Name) {
			continue
		}
		there := dst.partitions[t.Name]
		switch {
		case owner.IsJournal(t.Name, t.Set[owner.Setting]) && len(o.Topics) == 0:
			continue
		case t.Set[owner.Setting] != "": // aborting its open transactions could tear them
			wrong = append(wrong, fmt.Errorf("topic %s belongs to a mirror; run sekali mirror promote first", t.Name))
			continue
		case t.Name == offsetsTopic && len(src.committed) == 0:
			continue
		case there == 0 && t.Name == offsetsTopic:
			wrong = append(wrong, errors.New("Kafka has no topic "+t.Name+" yet for the committed offsets; it makes one for: "+
				"kafka-consumer-groups.sh --describe --group any"))
			continue
		case there == 0:
			wrong = append(wrong, fmt.Errorf("Kafka has no topic %s; make it with: kafka-topics.sh --create --topic %s "+
				"--partitions %d%s", t.Name, t.Name, t.Partitions, configFlags(src.settingsOf(t))))
			continue
		case there != t.Partitions && t.Name != offsetsTopic:
			wrong = append(wrong, fmt.Errorf("topic %s has %d partitions, in Kafka it has %d", t.Name, t.Partitions, there))
			continue
		}
		for n := range there {
			p := planned{topic: t.Name, n: n, set: t.Set}
			if err := dst.look(&p, o.Replace); err != nil {
				wrong = append(wrong, err)
			}
			all = append(all, p)
		}
	}
	wrong = append(wrong, checkRetention(src, dst, all))
	if err := errors.Join(wrong...); err != nil {
		return nil, fmt.Errorf("export: %w", err)
	}
	return all, room(o, src, all)
}

// room tests that the target can hold another copy.
func room(o *Options, src *source, all []planned) error {
	total := int64(0)
	for _, p := range all {
		if p.topic == offsetsTopic {
			continue
		}
		segs, err := src.segments(p)
		if err != nil {
			return err
		}
		total += src.tier(p).Bytes
		for _, s := range segs {
			total += s.size
		}
	}
	_, usable, err := o.FS.Free(o.To)
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	if total > usable {
		return fmt.Errorf("export: %d bytes are to be copied, %s has room for %d", total, o.To, usable)
	}
	if o.Begin != nil {
		o.Begin(total)
	}
	return nil
}
