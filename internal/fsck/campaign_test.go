package fsck

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"sekali/internal/broker"
	"sekali/internal/cli/render"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

// image is a data directory as files by their paths.
type image struct {
	name  string
	files map[string][]byte
	older map[string][]byte // the same directory some time before
	wall  int64
	edit  []func(*broker.Config)
	story *story
	only  []string // the kinds of file that are damaged; nil: all
	want  []told   // of two starts, undamaged
}

// row is one damage and what came of it.
type row struct {
	im                      *image
	file, kind, region, how string
	is                      []byte // nil: the file is removed
	outcome, why            string
}

func (r *row) String() string {
	return fmt.Sprintf("%s: %s %s of %s", r.im.name, r.region, r.how, strings.TrimPrefix(r.file, homeDir+"/"))
}

// rows are all the damages of an image: every region of every file in every way, and whole files.
func (im *image) rows() (out []*row) {
	for _, name := range slices.Sorted(maps.Keys(im.files)) {
		if im.only != nil && !slices.Contains(im.only, kindOf(name)) {
			continue
		}
		was := im.files[name]
		add := func(region, how string, is []byte) {
			if is == nil && how != damageRemove || is != nil && bytes.Equal(is, was) {
				return
			}
			out = append(out, &row{im: im, file: name, kind: kindOf(name), region: region, how: how, is: is})
		}
		all := regions(name, was)
		for i, r := range all {
			for _, how := range damageKinds {
				if is := hurt(how, was, r, all, i+1); is != nil {
					add(r.name, how, is)
				}
			}
		}
		add("file", damageRemove, nil)
		add("file", damageCut, []byte{})
		add("file", damageZero, make([]byte, len(was)))
		add("file", damageSwap, im.older[name])
	}
	return out
}

// Sizes of the campaign: one damage of each way for each kind of file; one for each region and state of the directory,
// too; all there are.
const (
	sizeVar  = "SEKALI_SIZE"
	seedVar  = "SEED"  // picks other places of the same regions
	imageVar = "IMAGE" // only the directory of this name
	sizeFull = "full"
	sizeSoak = "soak"
)

// once are damages that a start had answered with a loss it did not tell, or not at all. Every size has them.
var once = []fault{
	{"__consumer_offsets-0/00000000000000000000.log", "records", damageFlip},     // the daemon died, again and again
	{"__consumer_offsets-0/00000000000000000000.log", "producer id", damageSwap}, // groups gone, no word of what helps
	{"log-start-offset-checkpoint", "line 3 word 3", damageFlip},
	{"trim-0/leader-epoch-checkpoint", "line 3 word 2", damageFlip},
	{"sekali.meta", "last record whole", damageCut},
	{"sekali.meta", "record whole", damageCut},
	{"sekali.meta", "file", damageSwap},
	{"table-0/00000000000000000000.log", "file", damageCut}, // passed for compacted
	{"bank-0/partition.metadata", "line 2 word 2", damageFlip},
	{"meta.properties", "line 3 word 1", damageFlip},
	{"bank-0/00000000000000000000.txnindex", "file", damageCut}, // passed for one without aborted transactions
	{"bank-0/00000000000000000000.txnindex", "entry", damageRemove},
	{"bank-0/00000000000000000000.txnindex", "producer id", damageFlip},
	{"bank-0/00000000000000000000.txnindex", "first offset", damageFlip},
}

type fault struct{ file, region, how string }

func (f fault) is(r *row) bool {
	return r.file == homeDir+"/"+f.file && r.region == f.region && r.how == f.how
}

// picked are the rows of a size.
func picked(all []*row) (out []*row) {
	size := os.Getenv(sizeVar)
	if size == sizeSoak {
		return all
	}
	groups := map[string][]*row{}
	for _, r := range all {
		key := r.kind + "|" + r.how
		if size == sizeFull {
			key += "|" + r.region + "|" + r.im.name
		}
		groups[key] = append(groups[key], r)
	}
	for _, f := range once {
		if i := slices.IndexFunc(all, f.is); i >= 0 {
			out = append(out, all[i])
		} else if os.Getenv(imageVar) == "" {
			panic(fmt.Sprint("no such damage: ", f))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(groups)) {
		h := fnv.New32a()
		_, _ = h.Write([]byte(key + os.Getenv(seedVar))) // never fails
		out = append(out, groups[key][int(h.Sum32())%len(groups[key])])
	}
	return out
}

// TestDamage damages a data directory in every way, starts the daemon on it twice and asks it for all that its clients
// had been told. Nothing may be gone or changed without a word, and what a start complains of the repair puts right.
func TestDamage(t *testing.T) {
	slow.Sweep(t)
	s, images := written(t)
	var all []*row
	for _, im := range append(images, afterPowerCut(t)) {
		if only := os.Getenv(imageVar); only != "" && only != im.name {
			continue
		}
		im.story = cmp.Or(im.story, s)
		im.want = im.story.twice(im, laidOut(t, im.files, dirsOf(im.files)...))
		for _, x := range im.want {
			if x.refused != nil || x.stopped != nil {
				t.Fatal(x.refused, x.stopped)
			}
		}
		all = append(all, im.rows()...)
	}
	rows := picked(all)
	var wg sync.WaitGroup
	next := make(chan *row)
	for range 3 {
		wg.Go(func() {
			for r := range next {
				r.im.story.judge(r)
			}
		})
	}
	for _, r := range rows {
		next <- r
	}
	close(next)
	wg.Wait()
	for _, r := range rows {
		if slices.Index(outcomes, r.outcome) >= slices.Index(outcomes, outSilent) {
			t.Errorf("%s: %s%s", r.outcome, r, r.why)
		}
	}
	t.Logf("%d of %d damages\n%s", len(rows), len(all), table(rows))
}

// table shows the outcomes by kind of file and region.
func table(rows []*row) string {
	cells := map[[3]string]map[string]int{}
	lines := map[[2]string]bool{}
	total := map[string]int{}
	for _, r := range rows {
		at := [3]string{r.kind, r.region, r.how}
		if cells[at] == nil {
			cells[at] = map[string]int{}
		}
		cells[at][r.outcome]++
		total[r.outcome]++
		lines[[2]string{r.kind, r.region}] = true
	}
	var out [][]string
	for _, l := range slices.SortedFunc(maps.Keys(lines), func(a, b [2]string) int {
		return cmp.Or(strings.Compare(a[0], b[0]), strings.Compare(a[1], b[1]))
	}) {
		line := []string{l[0], l[1]}
		for _, how := range damageKinds {
			cell := ""
			for _, o := range outcomes {
				if cells[[3]string{l[0], l[1], how}][o] > 0 {
					cell += short[o]
				}
			}
			line = append(line, cell)
		}
		out = append(out, line)
	}
	var b strings.Builder
	_ = render.Table(&b, append([]string{"FILE", "REGION"}, damageKinds...), out)
	for _, o := range outcomes {
		fmt.Fprintf(&b, "%s %s: %d\n", short[o], o, total[o])
	}
	return b.String()
}

// told is what one start made of a directory.
type told struct {
	refused error
	facts   facts
	log     string
	stopped error
}

// twice starts a directory two times.
func (s *story) twice(im *image, m *vfs.Mem) (out []told) {
	for i := range int64(2) {
		var x told
		b, err := lay(m, homeDir, im.wall+i*60_000, im.edit...)
		if err != nil {
			out = append(out, told{refused: err, log: b.log.String()})
			continue
		}
		b.pass(3)
		x.facts = s.listen(b)
		x.stopped = b.stop()
		x.log = b.log.String()
		out = append(out, x)
	}
	return out
}

func dirsOf(all map[string][]byte) (dirs []string) {
	for name := range all {
		dirs = append(dirs, path.Dir(name))
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}
