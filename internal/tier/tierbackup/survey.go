package tierbackup

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/tier"
	"sekali/internal/tier/rebuild"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
	"sekali/segment"
)

// Survey is what a tier's bucket has, whatever any metadata says: the objects, and the newest backup that can be read.
type Survey struct {
	Backup   string // its name, if there is one
	Takeover int64  // the generation of the last one of which these show a trace

	bucket  blob.Store
	objects map[tierformat.ID][]object // batches and manifests, by their names
	newest  *outline
	source  *backup.Source // of that backup
	fork    tier.Fork
}

type object struct {
	tierformat.Name
	size int64
}

// NewSurvey lists the bucket, and downloads the small files of the backup. With a fork it describes what the other
// directory may need: the backup is the last one before the fork, and the objects include those that have died since.
func NewSurvey(ctx context.Context, bucket blob.Store, fork tier.Fork) (*Survey, error) {
	return newSurvey(ctx, bucket, fork, false)
}

// newSurvey is NewSurvey with a value for backup.Location.Serial.
func newSurvey(ctx context.Context, bucket blob.Store, fork tier.Fork, serial bool) (*Survey, error) {
	s := &Survey{bucket: bucket, objects: map[tierformat.ID][]object{}, newest: &outline{state: &meta.State{}}, fork: fork}
	err := bucket.Walk(ctx, tierformat.SegmentsPrefix, func(o blob.Object) error {
		n, ok := tierformat.ParseName(o.Name)
		if ok && (n.Suffix == tierformat.LogSuffix || n.Suffix == tierformat.ManifestSuffix) {
			s.objects[n.ID] = append(s.objects[n.ID], object{n, o.Size})
			s.Takeover = max(s.Takeover, tierformat.Era(n.Seq))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, objects := range s.objects { // a store may walk in any order
		slices.SortFunc(objects, func(a, b object) int { return strings.Compare(a.String(), b.String()) })
	}

	backups, err := list(ctx, bucket)
	if err != nil {
		return nil, err
	}
	for _, b := range slices.Backward(finished(backups)) {
		if fork.Generation > 0 && b.Generation > fork.Generation {
			continue
		}
		at := backup.Location{Bucket: bucket, Prefix: tierformat.BackupsPrefix + b.String() + "/", Serial: serial}
		if err := s.readBackup(ctx, at); !IsDamage(err) {
			s.Backup = b.String()
			return s, err
		}
	}
	return s, nil
}

// IsDamage tells a backup that cannot be restored from a request that failed.
func IsDamage(err error) bool {
	return errors.Is(err, backup.ErrDamaged) || errors.Is(err, backup.ErrNone)
}

// readBackup makes a backup the survey's newest. Its logs get their segments as objects, with sizes from a listing.
func (s *Survey) readBackup(ctx context.Context, at backup.Location) error {
	source, err := at.Open(ctx)
	if err != nil {
		return err
	}
	o, err := readOutline(ctx, source)
	if err != nil {
		return err
	}

	files, err := s.bucket.List(ctx, at.Prefix)
	sizes := map[string]map[int64]int64{} // by directory and base offset
	for _, f := range files {
		dir, file, _ := strings.Cut(f.Name[len(at.Prefix):], "/")
		file, _, _ = strings.Cut(file, ".parts/")
		if base, suffix, ok := segment.ParseName(file); ok && suffix == segment.LogSuffix {
			if sizes[dir] == nil {
				sizes[dir] = map[int64]int64{}
			}
			sizes[dir][base] += f.Size
		}
	}

	for id, log := range o.logs {
		segments := sizes[o.names[id].String()]
		bases := append(slices.Sorted(maps.Keys(segments)), log.End)
		for i, base := range bases[:len(segments)] {
			log.Objects = append(log.Objects, tierformat.Object{From: base, Next: bases[i+1], Size: segments[base]})
		}
		o.logs[id] = log
	}

	s.newest, s.source = o, source
	s.Takeover = max(s.Takeover, tier.LastTakeover(o.state))
	return err
}

// uploads returns the objects of a partition's newest manifest that are there, and those that follow it. What was
// uploaded before a given takeover does not count, since that one has given it up.
func (s *Survey) uploads(ctx context.Context, id tierformat.ID, takeover int64) (m tierformat.Manifest, err error) {
	var manifests, logs []object
	there := map[string]bool{}
	for _, o := range s.objects[id] {
		there[o.String()] = true
		switch {
		case tierformat.Era(o.Seq) < takeover:
		case o.Suffix == tierformat.ManifestSuffix:
			manifests = append(manifests, o)
		default:
			logs = append(logs, o)
		}
	}

	slices.SortFunc(manifests, func(a, b object) int { return cmp.Compare(b.Seq, a.Seq) })
	seq := int64(0)
	for _, o := range manifests {
		m, err = tierformat.LoadNamed(ctx, s.bucket, "", o.String())
		if err == nil {
			seq = o.Seq
			break
		}
		if !rebuild.IsLoss(err) {
			return m, err
		}
	}

	m.Objects = slices.DeleteFunc(m.Objects, func(o tierformat.Object) bool { return !there[o.Log(id)] })
	for _, l := range logs {
		if l.From < m.End || l.Seq < seq {
			continue
		}
		o, _, err := rebuild.Describe(ctx, s.bucket, l.Name, l.size)
		if err == nil {
			m.Objects = append(m.Objects, o)
			m.End = o.Next
		} else if !rebuild.IsLoss(err) {
			return m, err
		}
	}

	if s.fork.Generation > 0 {
		m = withDead(m, logs)
	}
	if len(m.Objects) == 0 {
		return tierformat.Manifest{}, nil
	}
	known, _ := keyIn(s.newest.state, id)
	return m.Within(max(m.Objects[0].From, known.Start), m.End), nil
}

// withDead extends m backwards by the listed objects that it has dropped. logs is in the order of offsets.
func withDead(m tierformat.Manifest, logs []object) tierformat.Manifest {
	if len(m.Objects) == 0 {
		return m
	}

	slices.Reverse(m.Objects)
	for _, l := range slices.Backward(logs) {
		if next := m.Objects[len(m.Objects)-1].From; l.From < next {
			m.Objects = append(m.Objects, tierformat.Object{From: l.From, Next: next, Size: l.size})
			m.Start = l.From
		}
	}
	slices.Reverse(m.Objects)
	return m
}
