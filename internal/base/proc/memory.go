package proc

import (
	"io/fs"
	"log/slog"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// memoryShare is the part of a control group's memory the Go heap may grow to before the collector works harder; the
// page cache of the logs lives in the rest.
const memoryShare = 0.8

// LimitMemory sets Go's soft memory limit from the control group, unless GOMEMLIMIT says otherwise.
func LimitMemory(log *slog.Logger) {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	limit := memoryLimit(os.DirFS("/"))
	if limit <= 0 {
		return
	}
	soft := int64(float64(limit) * memoryShare)
	debug.SetMemoryLimit(soft)
	log.Info("memory limit follows the control group", "group_bytes", limit, "heap_bytes", soft)
}

// memoryLimit is the least limit that a control group of either version sets for this process; 0: none does.
func memoryLimit(root fs.FS) int64 {
	groups, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		groups = []byte("0::/\n0:memory:/\n") // a container sees its own group at the top
	}
	least := int64(unlimited)
	for line := range strings.Lines(string(groups)) {
		switch f := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(f) != 3:
		case f[1] == "":
			least = min(least, groupLimit(root, "sys/fs/cgroup", f[2], "memory.max", "memory.high"))
		case slices.Contains(strings.Split(f[1], ","), "memory"):
			least = min(least, groupLimit(root, "sys/fs/cgroup/"+f[1], f[2], "memory.limit_in_bytes"))
		}
	}
	if least == unlimited {
		return 0
	}
	return least
}

// unlimited and above means no limit: version 1 shows the largest multiple of a page.
const unlimited = 1 << 62

// groupLimit is the least value of the named files, from the group up to the mount point.
func groupLimit(root fs.FS, mount, group string, files ...string) int64 {
	least := int64(unlimited)
	for dir := path.Clean("/" + group); ; dir = path.Dir(dir) {
		for _, name := range files {
			b, _ := fs.ReadFile(root, path.Join(mount, dir, name)) // a missing file sets no limit, like "max"
			if n, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil && n > 0 {
				least = min(least, n)
			}
		}
		if dir == "/" {
			return least
		}
	}
}
