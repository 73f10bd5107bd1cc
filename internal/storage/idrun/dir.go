package idrun

import (
	"path"
	"sync"
	"sync/atomic"

	"sekali/internal/storage/idmap"
	"sekali/internal/vfs"
)

// Dir is the runs of one partition's directory that are in use. Its methods may be called from any goroutine. It
// removes only files that it has not finished; which runs count is for its owner to say.
type Dir struct {
	fs   vfs.FS
	path string
	node *idmap.Node

	reads atomic.Int64

	mu    sync.Mutex
	inUse map[int64]*Run // by number; nil while it is being written
	next  int64          // the number of the next run; 0 until the directory was read
}

// NewDir does no I/O. The open runs are counted in node.
func NewDir(fs vfs.FS, dir string, node *idmap.Node) *Dir { return &Dir{fs: fs, path: dir, node: node} }

// PageReads is how many pages searches have read.
func (d *Dir) PageReads() int64 { return d.reads.Load() }

// InUse reports whether a file is that of a run which is open or being written.
func (d *Dir) InUse(name string) bool {
	number, ok := idmap.ParseRunName(name)
	d.mu.Lock()
	defer d.mu.Unlock()
	_, used := d.inUse[number]
	return ok && used
}

func (d *Dir) name(number int64) string { return path.Join(d.path, idmap.RunName(number)) }

// Open is the package's Open, but shares a run that is open already, and with it what is known of its damage.
func (d *Dir) Open(info idmap.RunInfo) (*Run, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r, used := d.inUse[info.Number]; used {
		if r == nil || r.info != info {
			return nil, damage(d.name(info.Number), "it is not the run that is listed")
		}
		r.users++
		return r, nil
	}

	r, err := Open(d.fs, d.path, info)
	if err == nil {
		d.enter(r)
	}
	return r, err
}

// enter makes an open run one of the directory; under mu.
func (d *Dir) enter(r *Run) {
	r.dir = d
	d.use(r.info.Number, r)
	d.node.CountRuns(1)
}

func (d *Dir) use(number int64, r *Run) {
	if d.inUse == nil {
		d.inUse = map[int64]*Run{}
	}
	d.inUse[number] = r
}

// reserve returns the number for a new run.
func (d *Dir) reserve() (int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.next == 0 {
		names, err := d.fs.ReadDir(d.path)
		if err != nil {
			return 0, err
		}

		d.next = 1
		for _, name := range names {
			if number, ok := idmap.ParseRunName(name); ok {
				d.next = max(d.next, number+1)
			}
		}
	}

	number := d.next
	d.next++
	d.use(number, nil)
	return number, nil
}

// share adds a user to an open run.
func (d *Dir) share(r *Run) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r.users++
}

// leave takes a user from a run, and reports whether it was the last.
func (d *Dir) leave(r *Run) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	r.users--
	if r.users > 0 {
		return false
	}

	delete(d.inUse, r.info.Number)
	d.node.CountRuns(-1)
	return true
}
