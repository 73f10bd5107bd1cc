package proc

import (
	"log/slog"
	"math"
	"os"
	"runtime"
	"strconv"
	"strings"
)

// filesWanted is the limit of open files below which a daemon says at start how few partitions fit.
const filesWanted = 10_000

// OpenFiles is how many files this process may have open. The Go runtime has raised the soft limit to the hard one at
// start. A limit that is small is said once, with what would raise it.
func OpenFiles(log *slog.Logger) int {
	limit, err := openFilesLimit()
	if err != nil {
		log.Warn("limit of open files not known", "err", err)
		return 0
	}
	n := int(min(limit, math.MaxInt32))
	if n < filesWanted {
		log.Warn("few files may be open: new partitions are refused beyond that", "limit", n,
			"help", "raise it with ulimit -n or LimitNOFILE= of the service")
	}
	return n
}

// Mappings is how many memory mappings the kernel allows this process, 0 if it does not say.
func Mappings(log *slog.Logger) int {
	if runtime.GOOS != "linux" {
		return 0 // the limit is Linux's
	}
	b, err := os.ReadFile("/proc/sys/vm/max_map_count")
	if err == nil {
		var n int
		if n, err = strconv.Atoi(strings.TrimSpace(string(b))); err == nil {
			return n
		}
	}
	log.Warn("limit of memory mappings not known", "err", err)
	return 0
}
