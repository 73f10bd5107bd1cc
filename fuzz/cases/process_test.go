package cases

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/localcluster"
	"sekali/internal/testkit"
	"sekali/internal/testkit/porttest"
	"sekali/internal/vfs"
)

// program is the program under test in the full size, as make builds it.
const program = "../../sekali"

// folderVar names a folder on a real disk for the data directories; without it they lie in the temporary folder.
const folderVar = "SEKALI_CASES_DIR"

// fullSizePossible tests what the full size needs: nothing is skipped for lack of it.
func fullSizePossible() error {
	if os.Geteuid() != 0 {
		return errors.New("it mounts a file system and must run as root")
	}
	if _, err := os.Stat(program); err != nil {
		return fmt.Errorf("it needs the binary, run make build: %w", err)
	}
	kind, err := vfs.OS().Kind(folder())
	if err != nil {
		return err
	}
	if kind == "tmpfs" {
		return fmt.Errorf("%s is no disk but %s: set %s to a folder on a disk", folder(), kind, folderVar)
	}
	for _, tool := range []string{"mount", "umount"} {
		if _, err := exec.LookPath(tool); err != nil {
			return err
		}
	}
	return nil
}

func folder() string {
	if d := os.Getenv(folderVar); d != "" {
		return d
	}
	return os.TempDir()
}

// process is a broker that runs as a process of its own on a real disk.
type process struct {
	t     *testing.T
	o     options
	top   string // folder of this case
	mount string // the file system of options.disk, empty without
	admin string
	run   *localcluster.Process
	lines *testkit.Log
	addr  string
}

func newProcess(t *testing.T, o options) *process {
	t.Helper()
	top, err := os.MkdirTemp(folder(), "sekali-case-")
	if err != nil {
		t.Fatal(err)
	}
	p := &process{t: t, o: o, top: top, lines: new(testkit.Log)}
	t.Cleanup(p.clear)
	if o.disk > 0 {
		p.mount = filepath.Join(top, "disk")
		if err := os.Mkdir(p.mount, 0o755); err != nil {
			t.Fatal(err)
		}
		size := "nr_inodes=4096,size=" + strconv.FormatInt(o.disk, 10)
		if out, err := exec.Command("mount", "-t", "tmpfs", "-o", size, "tmpfs", p.mount).CombinedOutput(); err != nil {
			p.mount = ""
			t.Fatalf("mount: %v: %s", err, out)
		}
	}
	return p
}

func (p *process) clear() {
	if p.run != nil {
		p.kill()
	}
	if p.mount != "" {
		if out, err := exec.Command("umount", p.mount).CombinedOutput(); err != nil {
			p.t.Errorf("umount: %v: %s", err, out)
		}
	}
	if err := os.RemoveAll(p.top); err != nil {
		p.t.Error(err)
	}
}

func (p *process) dir() string {
	if p.mount != "" {
		return filepath.Join(p.mount, "data")
	}
	return filepath.Join(p.top, "store", "data")
}

func (p *process) replace() {
	if err := os.RemoveAll(p.dir()); err != nil {
		p.t.Fatal(err)
	}
	if err := os.MkdirAll(p.dir(), 0o755); err != nil {
		p.t.Fatal(err)
	}
}

func (p *process) start() error {
	args := []string{"serve", "--data", p.dir(), "--listen", "127.0.0.1:0", "--admin", "none"}
	if p.o.counters {
		p.admin = porttest.Peers(p.t, 1)[0]
		args[len(args)-1] = p.admin
	}
	if p.o.advertise != "" {
		args = append(args, "--advertise", p.o.advertise)
	}
	for k, v := range p.o.settings {
		args = append(args, "--set", k+"="+v)
	}
	p.lines = new(testkit.Log)
	cmd := exec.Command(program, args...)
	if p.o.files > 0 {
		limited := fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, p.o.files)
		cmd = exec.Command("sh", append([]string{"-c", limited, program}, args...)...)
	}
	cmd.Stderr, cmd.Env = p.lines, localcluster.Environ()
	var err error
	if p.run, err = localcluster.Launch(cmd, ""); err == nil {
		p.addr, err = p.run.Ready(time.Minute)
	}
	return err
}

func (p *process) stop() error          { return p.run.Stop(syscall.SIGTERM, time.Minute) }
func (p *process) kill()                { p.run.Kill() }
func (p *process) alive() error         { return p.run.Alive() }
func (p *process) address() string      { return p.addr }
func (p *process) files() vfs.FS        { return vfs.OS() }
func (p *process) log() string          { return p.lines.String() }
func (p *process) now() int64           { return time.Now().UnixMilli() }
func (p *process) pass(d time.Duration) { time.Sleep(d) }

// leave sizes a file beside the data directory so that the given space is left.
func (p *process) leave(bytes int64) error {
	f, err := os.OpenFile(filepath.Join(p.mount, "ballast"), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	if bytes < 0 {
		return f.Truncate(0)
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	_, usable, err := vfs.OS().Free(p.mount)
	if err != nil {
		return err
	}
	size := info.Size() + usable - bytes
	if usable <= bytes {
		return f.Truncate(max(size, 0) &^ 4095)
	}
	zeros := make([]byte, 1<<20)
	for at := info.Size(); at < size; {
		n, err := f.WriteAt(zeros[:min(size-at, int64(len(zeros)))], at)
		at += int64(n)
		if err != nil {
			if errors.Is(err, syscall.ENOSPC) {
				return nil // the broker took some of it meanwhile
			}
			return err
		}
	}
	return nil
}

// freeze takes every inode there is, or gives them back.
func (p *process) freeze(on bool) error {
	folder := filepath.Join(p.mount, "inodes")
	if !on {
		return os.RemoveAll(folder)
	}
	if err := os.Mkdir(folder, 0o755); err != nil {
		return err
	}
	for i := 0; ; i++ {
		f, err := os.Create(filepath.Join(folder, strconv.Itoa(i)))
		if errors.Is(err, syscall.ENOSPC) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
	}
}

// heap is what /proc says of memory that is not the page cache's.
func (p *process) heap() int64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.run.PID()))
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(line, "RssAnon:"); ok {
			kb, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			if err != nil {
				return 0
			}
			return kb << 10
		}
	}
	return 0
}

var allocLine = regexp.MustCompile(`(?m)^go_memstats_alloc_bytes_total (\S+)$`)

func (p *process) allocs() uint64 {
	r, err := http.Get("http://" + p.admin + "/metrics")
	if err != nil {
		p.t.Fatal(err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	m := allocLine.FindSubmatch(b)
	if m == nil {
		p.t.Fatal("no go_memstats_alloc_bytes_total among the metrics")
	}
	v, err := strconv.ParseFloat(string(m[1]), 64)
	if err != nil {
		p.t.Fatal(err)
	}
	return uint64(v)
}

func (p *process) handles() (files, maps int) {
	fds, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.run.PID()))
	if err != nil {
		p.t.Fatal(err)
	}
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", p.run.PID()))
	if err != nil {
		p.t.Fatal(err)
	}
	return len(fds), strings.Count(string(b), "\n")
}

var scannedLine = regexp.MustCompile(` scanned_bytes=(\d+) `)

func (p *process) scanned() int64 {
	m := scannedLine.FindStringSubmatch(p.log())
	for range 500 { // the line follows the one that says it is ready
		if m != nil {
			break
		}
		time.Sleep(20 * time.Millisecond)
		m = scannedLine.FindStringSubmatch(p.log())
	}
	if m == nil {
		p.t.Fatal("the broker does not say what its start has read")
	}
	n, err := strconv.ParseInt(m[1], 10, 64)
	if err != nil {
		p.t.Fatal(err)
	}
	return n
}

// clockTick is the unit of /proc/PID/stat, the same on every Linux.
const clockTick = 10 * time.Millisecond

func (p *process) cpu() time.Duration {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.run.PID()))
	if err != nil {
		p.t.Fatal(err)
	}
	// The fields behind the name, which is in brackets and may hold anything; user and system time are the 12th and 13th.
	f := strings.Fields(string(b[strings.LastIndexByte(string(b), ')')+1:]))
	user, err := strconv.ParseInt(f[11], 10, 64)
	if err != nil {
		p.t.Fatal(err)
	}
	system, err := strconv.ParseInt(f[12], 10, 64)
	if err != nil {
		p.t.Fatal(err)
	}
	return time.Duration(user+system) * clockTick
}
