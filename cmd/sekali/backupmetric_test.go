package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"sekali/internal/testkit"
)

func TestOnlyAWholeBackupMovesTheTimeOfTheLastOne(t *testing.T) {
	top := t.TempDir()
	data := filepath.Join(top, "data")
	d := startDaemon(t, "--data", data, "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0")
	defer d.stop(t)
	testkit.Eventually(t, "the log line", func() bool { return strings.Contains(d.log.String(), "admin=") })
	url := "http://" + regexp.MustCompile(`admin=(127\.0\.0\.1:\d+)`).FindStringSubmatch(d.log.String())[1] + "/metrics"

	lastBackup := func() float64 {
		t.Helper()
		m := regexp.MustCompile(`(?m)^sekali_backup_timestamp_seconds (\S+)`).FindStringSubmatch(webPage(t, url))
		if m == nil {
			t.Fatal("the metric is missing")
		}
		seconds, err := strconv.ParseFloat(m[1], 64)
		ok(t, err)
		return seconds
	}

	// No directory can be made at a link that leads nowhere, but the daemon is asked for its copy first.
	broken := filepath.Join(top, "unmounted")
	ok(t, os.Symlink(filepath.Join(top, "no", "such"), broken))
	says(t, exitFailed, "", "backup", data, broken)
	if got := lastBackup(); got != 0 {
		t.Errorf("a failed backup has set the time %v", got)
	}

	began := time.Now().Unix()
	says(t, exitOK, "is a backup of", "backup", data, filepath.Join(top, "monday"))
	if got := lastBackup(); got < float64(began) {
		t.Errorf("the last backup has the time %v, but began at %d", got, began)
	}
}
