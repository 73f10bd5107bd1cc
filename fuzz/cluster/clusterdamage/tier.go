package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"sekali/internal/tier/tierstatus"
)

// tierSettings make uploads, local deletions, backups and sweeps all happen within a round.
func (r *round) tierSettings() []string {
	if !*tiered {
		return nil
	}
	return []string{
		"remote.log.storage.system.enable=true", "sekali.tier.url=file://" + filepath.Join(r.Dir, "bucket"),
		"remote.log.manager.task.interval.ms=300",
		"sekali.tier.backup.interval.ms=5000", "sekali.tier.delete.delay.ms=4000",
	}
}

// awaitTiered waits until tiering works without an operator's step, and some records are in the bucket alone. Once
// the clients have ended, nothing may be due.
func (r *round) awaitTiered(ctx context.Context) error {
	if !*tiered {
		return nil
	}
	return r.Await(ctx, func() error {
		var s tierstatus.Status
		out, err := exec.CommandContext(ctx, r.Daemon, "tier", "status", "--json", "-b",
			strings.Join(r.Cluster.Addrs(), ",")).Output()
		err = errors.Join(err, json.Unmarshal(out, &s))
		moved := slices.ContainsFunc(s.Partitions, func(p tierstatus.Partition) bool { return p.LocalStart > p.LogStart })
		if err == nil && moved && (s.Settled() || !r.Verified) {
			return nil
		}
		return errors.Join(err, fmt.Errorf("tiering has %+v: %q", s.Sizes, slices.Concat(s.Problems, s.Warnings)))
	})
}
