package fsck

import (
	"context"
	"errors"
	"fmt"
	"path"

	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
	"sekali/segment"
)

const (
	ruleTier     = "tier"
	tierKeyFile  = tierformat.KeyFile
	giveBucket   = "give the daemon's sekali.tier settings by --config or --set"
	orAcceptLoss = "; if the bucket cannot help, repair with --accept-data-loss"
)

// tierDir knows the directories of tiered storage at the top of a data directory.
func tierDir(name string) bool { return name == store.RemoteDir || name == store.ManifestsDir }

// readTiers learns what the bucket should hold. Metadata that cannot be read has its finding already.
func (k *checker) readTiers() {
	if !k.catalog || k.metaLost {
		return
	}

	state, _, err := meta.Read(k.dir, k.fs)
	if err == nil {
		k.tiers, err = stored.Partitions(state)
	}
	if err != nil {
		k.damage(meta.LogName, -1, ruleTier, err.Error(), "restore a backup")
	} else if _, disowned := tier.Claimed(state); disowned || tier.LastTakeover(state) > 0 {
		k.tierState = state
	}
}

// adoptTiers finds the keys of damaged partitions whose topics only the next start enters into repaired metadata.
func (k *checker) adoptTiers(parts []*partCheck) {
	for _, p := range parts {
		if _, known := k.tiers[p.place()]; known || p.fix == nil || k.tierState == nil {
			continue
		}

		log, _ := k.localLog(p.out.name())
		t := stored.Partition{TP: log.TP}
		if it, ok := k.tierState.Get(t.ID().Key()); ok {
			t.Key, _ = tierformat.DecodeKey(it.Value) // a damaged key is a lost one
			k.tiers[p.place()] = t
		}
	}
}

// remoteBytes is about how much checkTier reads.
func (p *partCheck) remoteBytes() int64 {
	if !p.k.readBucket {
		return 0
	}
	return p.k.tiers[p.place()].Bytes
}

// checkTier checks that the log continues its tier and, if asked, every object.
func (p *partCheck) checkTier() error {
	k, t := p.k, p.k.tiers[p.place()]
	if !t.Holds() {
		return nil
	}

	p.out.Tier = &Tier{Start: t.Start, End: t.End, Bytes: t.Bytes, Verified: k.readBucket}
	switch {
	case k.node: // its copy of the metadata may lag, and so may its log
	case p.out.Start > t.End:
		p.damage("", -1, t.End, ruleTier, fmt.Sprintf("offsets %d to %d are neither in the bucket nor on the disk", t.End,
			p.out.Start-1), "the metadata may be older than the logs: restore the right one, or a backup")
	case p.out.End >= 0 && p.out.End < t.End:
		p.note("", ruleTier, fmt.Sprintf("the log ends at offset %d, and the bucket at %d", p.out.End, t.End), "")
	}

	if !k.readBucket {
		return nil
	}
	bucket := stored.Bucket(k.fs, k.dir, k.bucket)
	damage, err := t.Verify(context.Background(), bucket, k.bar.add)
	for _, err := range damage {
		help := "restore the object from a copy, or try an older backup, which may hold these records itself. " +
			"A trim to its end would give up the records before it too"
		if errors.Is(err, stored.ErrManifest) {
			help = "start the node, which rebuilds the manifest once it has the claim"
		}
		p.finds.add(Finding{levelDamage, bucket.String(), -1, -1, ruleTier, err.Error(), "if this is the wrong bucket, " +
			giveBucket + "; else " + help})
	}
	return err
}

// bridgeTiers keeps a repair from raising a local start above its tier end, where consumers would stall for good. With
// an empty segment there the lost offsets lie inside the log, and the next repair fills them.
func (k *checker) bridgeTiers(parts []*partCheck) {
	for _, p := range parts {
		t := k.tiers[p.place()]
		if p.fix != nil && t.Holds() {
			p.fix.tierEnd = t.End
		}
		if k.stuck || !t.Holds() || p.fix == nil || p.fix.newStart <= t.End || p.out.Start > t.End {
			continue
		}

		name := segment.Name(t.End, segment.LogSuffix)
		k.mend(fmt.Sprintf("create the empty %s, where the bucket ends; then repair again", path.Join(p.out.name(), name)),
			func(fs vfs.FS, _ string) error {
				if there, err := vfs.Exists(fs, path.Join(p.dir, name)); there || err != nil {
					return err
				}
				return vfs.WriteFileAtomic(fs, p.dir, name, nil)
			})
	}
}

// Tier is what a partition has in the bucket.
type Tier struct {
	Start    int64 `json:"log_start_offset"`
	End      int64 `json:"end_offset"`
	Bytes    int64 `json:"bytes"`
	Verified bool  `json:"read"`
}

// tierSummary is the end of the report's last line.
func (r *Report) tierSummary() string {
	bytes, how := int64(0), "were not read (--tier)"
	for _, p := range r.Partitions {
		if p.Tier != nil {
			bytes += p.Tier.Bytes
			if p.Tier.Verified {
				how = "were checked too"
			}
		}
	}

	if bytes == 0 {
		return ""
	}
	return fmt.Sprintf("; %d bytes in the bucket %s", bytes, how)
}
