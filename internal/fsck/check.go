package fsck

import (
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"maps"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"sekali/internal/blob"
	"sekali/internal/broker/settings"
	"sekali/internal/storage/recycle"
	"sekali/internal/storage/store"
	"sekali/internal/tier/stored"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Options name the directory and say how to check it.
type Options struct {
	FS     vfs.FS
	Dir    string
	Config settings.Config // the daemon's: topic defaults, producer expiry, durability, transaction verification
	Only   []string        // partitions as TOPIC-N; empty: all
	// Quorum, unless nil, verifies the etcd member of a cluster node, given store.QuorumDir's path.
	Quorum func(dir string) error
	// OpenBucket returns the bucket of tiered topics, or nil for the default one, which is also taken without it. It is
	// needed for ReadBucket, which verifies every object, and where metadata is lost.
	OpenBucket func() (blob.Store, error)
	ReadBucket bool
	// AcceptLoss lets a repair give up records that the bucket has, or that the right bucket may have.
	AcceptLoss bool

	// Progress in bytes of log; each may be nil. Any goroutine may call Read.
	Begin func(total int64)
	Read  func(n int64)
	End   func()
}

// Check verifies the directory and changes nothing. Damage is in the report; an error means that it could not be done.
func Check(o Options) (*Report, error) {
	k := checker{fs: o.FS, dir: path.Clean(o.Dir), conf: o.Config, only: o.Only, bar: progress{o.Begin, o.Read, o.End}}
	k.readBucket, k.acceptLoss = o.ReadBucket, o.AcceptLoss
	if o.OpenBucket != nil {
		k.bucket, k.bucketErr = o.OpenBucket()
	}
	if k.readBucket && k.bucketErr != nil {
		return nil, k.bucketErr
	}

	rep, err := k.check()
	if err == nil && k.node && o.Quorum != nil {
		err = rep.checkQuorum(o)
	}
	return rep, err
}

// progress holds the callbacks of Options, each of which may be nil.
type progress struct {
	onBegin, onRead func(int64)
	onEnd           func()
}

func (p progress) begin(total int64) {
	if p.onBegin != nil {
		p.onBegin(total)
	}
}

func (p progress) add(n int64) {
	if p.onRead != nil {
		p.onRead(n)
	}
}

func (p progress) end() {
	if p.onEnd != nil {
		p.onEnd()
	}
}

// Repair carries out the repairs of rep, which Check(o) returned. It describes them on say, changes nothing unless
// confirm returns true, and checks again. ok means that no repair was declined and no damage is left,
// but in copies that a cluster node will replace.
func Repair(o Options, rep *Report, say io.Writer, confirm func() bool) (ok bool, err error) {
	plans := rep.plans()
	if len(plans) == 0 && rep.fix == nil {
		if rep.onlyMarked() {
			fmt.Fprintln(say, "\n"+startToReplace)
			return true, nil
		}
		if rep.Damage > 0 {
			fmt.Fprintln(say, "\nNothing that a repair could do: see the help of each finding.")
		}
		return rep.Damage == 0, nil
	}

	fmt.Fprintln(say, "\nThe repair would do this:")
	if rep.fix != nil {
		rep.fix.describe(say)
	}
	for _, r := range plans {
		r.describe(say)
	}

	if !confirm() {
		fmt.Fprintln(say, "Nothing was changed.")
		return false, nil
	}

	if err = recycle.SettleAll(o.FS, o.Dir); err == nil {
		err = rep.ring.settle(o.FS, path.Clean(o.Dir), plans)
	}
	if err != nil {
		return false, fmt.Errorf("repair of %s: %w", rep.Dir, err)
	}

	if rep.fix != nil {
		if err := rep.fix.apply(o.FS); err != nil {
			return false, fmt.Errorf("repair of %s: %w", rep.Dir, err)
		}
		fmt.Fprintf(say, "repaired %s\n", rep.Dir)
	}

	for i, r := range plans {
		if err := r.apply(o.FS, path.Clean(o.Dir)); err != nil {
			return false, fmt.Errorf("repair of %s (%d of %d, those before are done): %w", r.part.name(), i+1, len(plans),
				err)
		}

		done := "repaired"
		if r.lost != nil {
			done = "marked"
		}
		fmt.Fprintln(say, done, r.part.name())
	}

	rep, err = Check(o)
	if err != nil {
		return false, err
	}
	if rep.onlyMarked() {
		fmt.Fprintln(say, startToReplace)
		return true, nil
	}
	if rep.Damage > 0 {
		fmt.Fprintln(say, "\nWhat is left:")
		err = rep.Print(say)
	} else {
		fmt.Fprintln(say, "Checked again: clean.")
	}
	return rep.Damage == 0, err
}

// plans are the repairs of partitions. Where the directory's own files need one it comes first and alone: what
// partitions are checked against may be another thing then.
func (r *Report) plans() (out []*repair) {
	for _, p := range r.Partitions {
		if p.fix != nil && r.fix == nil {
			out = append(out, p.fix)
		}
	}
	return out
}

// checker is one check of one directory. Its fields are settled before the partitions are looked at, which a few
// goroutines do.
type checker struct {
	fs   vfs.FS
	dir  string
	conf settings.Config
	only []string
	bar  progress

	own     findings   // of the directory's own files
	gaps    bool       // Apache Kafka's compaction may have left holes between segments
	ours    bool       // the format marker is there: the directory is not, or no longer, Kafka's
	clean   bool       // the last stop was clean
	catalog bool       // the metadata could be read
	dropped bool       // some transactions were not held against each other
	rev     int64      // last revision of the metadata
	fix     *dirRepair // of the directory's own files; nil: nothing
	epoch   int64      // start epoch that the metadata says; -1: unknown
	topics  []store.TopicInfo
	ring    *ring // nil: there is none that can be read

	node     bool           // the directory is a cluster node's
	replicas store.Replicas // of that node; without copies: cannot be read

	tiers      map[store.Place]stored.Partition
	tierState  *meta.State // set if a repair, detach or restore may have left uploads out of the keys
	bucket     blob.Store  // nil: the default one
	bucketErr  error
	readBucket bool
	acceptLoss bool

	metaLost bool // the metadata is damaged or ends too early: a start is refused
	stuck    bool // something must come from the bucket before any partition is repaired

	// As the next start will read them; nil: cannot be read.
	recovery, starts, marks, cleaned, highs store.Offsets
	lines                                   map[string]map[store.Place]int64 // positions of their entries
}

// check looks at everything. An error says that it could not be done, not that something is wrong.
func (k *checker) check() (*Report, error) {
	names, err := k.fs.ReadDir(k.dir)
	if err != nil {
		return nil, err
	}
	if !k.recognised(names) {
		return nil, fmt.Errorf("%s does not look like a data directory", k.dir)
	}
	k.node, err = store.IsClusterNode(k.fs, k.dir)
	if err != nil {
		return nil, err
	}

	if err := k.ownFiles(names); err != nil {
		return nil, err
	}

	k.fs = recycle.View(k.fs)
	if err := k.writeAhead(); err != nil {
		return nil, err
	}
	k.readTiers()

	parts, err := k.partitions(names)
	if err != nil {
		return nil, err
	}
	total, err := k.size(parts)
	if err != nil {
		return nil, err
	}
	for _, p := range parts {
		total += p.remoteBytes()
		p.txns.markers.most = max(markersShare, markersMax/len(parts))
	}

	k.bar.begin(total)
	err = k.each(parts)
	k.bar.end()
	if err != nil {
		return nil, err
	}

	k.transactions(parts)
	k.keepInDoubt(parts)
	k.adoptTiers(parts)
	k.refetch(parts)
	k.bridgeTiers(parts)

	rep := &Report{fix: k.fix, ring: k.ring, Dir: k.dir, CleanStop: slices.Contains(names, store.CleanFile),
		Partitions: []*Partition{}}
	for _, p := range parts {
		if p.fix != nil {
			p.fix.endOpen()
		}
		if k.stuck {
			p.out.fix = nil
		}
		rep.Partitions = append(rep.Partitions, p.out)
	}
	rep.sum(&k.own)
	return rep, nil
}

// each checks the partitions, a few at a time: the codecs and the checksums take the processor, not the disk.
func (k *checker) each(parts []*partCheck) error {
	const workersMax = 4
	var next atomic.Int64
	var wg sync.WaitGroup
	errs := make([]error, len(parts))

	for range min(workersMax, runtime.GOMAXPROCS(0), len(parts)) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(parts); i = int(next.Add(1)) - 1 {
				errs[i] = parts[i].run()
				if errs[i] != nil {
					next.Store(int64(len(parts))) // so that no worker begins another
				}
			}
		})
	}

	wg.Wait()
	return errors.Join(errs...)
}

// size is how many bytes of log there are to read.
func (k *checker) size(parts []*partCheck) (total int64, err error) {
	for _, p := range parts {
		names, err := k.fs.ReadDir(p.dir)
		if err != nil && !errors.Is(err, iofs.ErrNotExist) {
			return 0, err
		}
		for _, name := range names {
			if strings.HasSuffix(name, ".log") {
				st, err := k.fs.Stat(path.Join(p.dir, name))
				if err != nil {
					return 0, err
				}
				total += st.Size
			}
		}
	}
	return total, nil
}

// chosen tells whether a partition is to be looked at.
func (k *checker) chosen(name string) bool { return len(k.only) == 0 || slices.Contains(k.only, name) }

// changed applies the settings that were made at run time. Those for this node override those for all.
func (k *checker) changed(servers map[string]map[string]string, node int32) {
	all := maps.Clone(servers[""])
	if all == nil {
		all = map[string]string{}
	}
	maps.Copy(all, servers[strconv.Itoa(int(node))])

	for _, name := range slices.Sorted(maps.Keys(all)) {
		if err := k.conf.Set(name, all[name]); err != nil {
			k.own.add(Finding{levelNote, k.dir, -1, -1, ruleCatalog,
				fmt.Sprintf("stored setting %s=%s is left out: %v", name, all[name], err), ""})
		}
	}
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
