package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/fuzz/internal/campaign"
	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
	"sekali/internal/tier/tierstatus"
)

// backUp takes a backup into the bucket, as the hourly job would.
func (r *round) backUp(ctx context.Context) error {
	return r.Await(ctx, func() error { return r.must(ctx, "backup", r.Cluster.Nodes[0].Dir, "--to-tier") })
}

// testCopy starts a copy of a node with the same settings, and deletes the tiered topic there. The original is down
// until then, which stands for the hours between two renewals of its claim. Afterwards both run.
func (r *round) testCopy(ctx context.Context) (err error) {
	original, dir := r.Cluster.Nodes[r.victim], r.newPath("copy")
	flags, backUp := append(r.tierFlags(), "--config", settingsFile(original)), command{"backup", dir, "--to-tier"}
	var copied *localcluster.Cluster
	start := func(ctx context.Context) error {
		err := campaign.CopyTree(dir, original.Dir)
		if err == nil && r.nodes > 1 {
			err = r.must(ctx, append([]string{"cluster", "detach", "--accept-data-loss", "--data", dir}, flags...)...)
		}
		if err == nil {
			copied, err = r.launchSingle(ctx, dir, flags)
		}
		return err
	}
	// Whoever runs a test copy confirms no plan on it. Its backups may be refused.
	use := func(commands ...command) act {
		return func(ctx context.Context) error { return r.obey(ctx, copied, commands, asPrinted) }
	}
	linger := func(ctx context.Context) error { return r.lingerAt(ctx, copied, asPrinted) }
	err = inTurn(ctx, r.backUp, r.rebooting(r.chosen(), start, use(backUp, command{"topic", "delete", tiered})),
		use(backUp), linger, use(backUp), linger)
	if copied != nil {
		err = errors.Join(err, campaign.Close(copied))
	}
	return err
}

// launchSingle starts a single node on a directory that exists.
func (r *round) launchSingle(ctx context.Context, dir string, flags []string) (*localcluster.Cluster, error) {
	return r.launch(ctx, r.newPath("site"), 1, func(n *localcluster.Node) ([]string, error) {
		n.Dir = dir
		return flags, nil
	})
}

// olderSnapshot puts a node's volume back to a snapshot. On a cluster the other nodes have everything. A single node
// has given up what came after the snapshot, except for what the bucket has.
func (r *round) olderSnapshot(ctx context.Context) error {
	n, snapshot, mark := r.Cluster.Nodes[r.victim], r.newPath("snapshot"), r.Load.Mark()
	if err := r.Snapshot(ctx, n, snapshot); err != nil {
		return err
	}
	if err := inTurn(ctx, r.perhapsRestart, r.work, r.awaitTiered, r.backUp, r.backUp, r.linger); err != nil {
		return err
	}
	s, err := r.awaitTier(ctx, func(tierstatus.Partition) bool { return true })
	if err != nil {
		return err
	}
	r.Harmed, r.afterwards = n, func() {
		var uploaded []workload.Range
		for _, p := range s.Partitions {
			uploaded = append(uploaded, workload.Range{Topic: p.Topic, Partition: p.Partition, Last: p.TierEnd - 1})
		}
		if r.nodes == 1 && !r.restored {
			r.Load.GoBack(mark, uploaded...)
		}
	}
	if err := errors.Join(r.stop(ctx, n), r.putBack(n.Dir, snapshot), r.start(n), r.linger(ctx)); err != nil {
		return err
	}
	switch {
	case r.nodes > 1, r.accepts && r.variant == inPlace:
		return nil
	case !r.accepts: // the way out that the refusal of a claim describes
		newest, err := newestBackup(r.bucket())
		if err != nil {
			return err
		}
		return errors.Join(r.stop(ctx, n), r.restoreNewest(ctx, "--backup", newest))
	}
	// A directory that was copied back cannot be told from a test copy, so only the manual advises the claim.
	return errors.Join(r.Cluster.AwaitInSync(ctx), r.obey(ctx, r.Cluster, []command{{"tier", "claim"}}, reckless))
}

// newestBackup goes by the time in the names. The number before it is not padded, so the names do not sort by age.
func newestBackup(bucket string) (string, error) {
	paths, err := filepath.Glob(filepath.Join(bucket, "backups", "*", "sekali.backup"))
	if len(paths) == 0 {
		return "", errors.Join(err, errors.New("the bucket has no backup"))
	}
	taken := func(path string) string { return path[strings.LastIndex(path, "-"):] }
	newest := slices.MaxFunc(paths, func(a, b string) int { return strings.Compare(taken(a), taken(b)) })
	return filepath.Base(filepath.Dir(newest)), nil
}

// putBack replaces dir by a snapshot. In place it stays the same directory, as on a volume that is rolled back.
func (r *round) putBack(dir, snapshot string) error {
	if r.variant != inPlace {
		return errors.Join(os.RemoveAll(dir), os.Rename(snapshot, dir))
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return errors.Join(err, campaign.CopyTree(dir, snapshot))
}

// restore loses every disk with its settings file, and goes on as the command prints.
func (r *round) restore(ctx context.Context) error {
	if err := inTurn(ctx, r.awaitTiered, r.backUp); err != nil {
		return err
	}
	if mark := r.Load.Mark(); r.variant == staleBackup {
		if err := inTurn(ctx, r.work, r.awaitTiered); err != nil {
			return err
		}
		r.Load.GoBack(mark)
	}
	err := r.Cluster.KillAll()
	for _, n := range r.Cluster.Nodes {
		err = errors.Join(err, os.RemoveAll(n.Dir), os.Remove(settingsFile(n)))
	}
	if err := errors.Join(err, r.restoreNewest(ctx)); err != nil {
		return err
	}
	// What the restored node holds back stays a finding until it gets the settings that were lost.
	nodes := r.Cluster.Nodes
	return inTurn(ctx, r.linger, r.passing(day+guardsEnd), r.linger, r.rebooting(nodes, writing(r.rightSettings(), nodes)))
}

// restoreNewest restores from the bucket, and starts the node as the command prints.
func (r *round) restoreNewest(ctx context.Context, flags ...string) error {
	url := "file://" + r.bucket()
	restore := command{"restore", url, r.newPath("restored"), "--set", "sekali.tier.url=" + url}
	err := r.obey(ctx, r.Cluster, []command{append(restore, flags...)}, cautious)
	if err == nil && !r.restored {
		err = fmt.Errorf("%w: restore prints no command that starts the node", campaign.ErrAdvice)
	}
	return err
}

// replace runs the serve command that a restore has printed. Its node takes the place of the cluster.
func (r *round) replace(ctx context.Context, serve command) error {
	i := slices.Index(serve, "--data")
	if i < 0 || i+1 == len(serve) {
		return fmt.Errorf("%w: %v names no directory", campaign.ErrAdvice, serve)
	}
	dir, flags := serve[i+1], slices.Concat(serve[1:i], serve[i+2:])
	if !slices.Contains(flags, "--config") { // an empty file changes nothing, and can be filled later
		text := ""
		if !r.kind.aged { // nothing has happened to the operator's file
			text = r.rightSettings()
		}
		n := &localcluster.Node{Dir: dir}
		if err := writeSettings(text, n); err != nil {
			return err
		}
		flags = append(flags, "--config", settingsFile(n))
	}
	if err := r.rest(ctx); err != nil {
		return err
	}
	former := r.Cluster
	if err := former.KillAll(); err != nil {
		return err
	}
	c, err := r.launchSingle(ctx, dir, flags)
	if err != nil {
		return err
	}
	r.Cluster, r.restored, r.victim = c, true, 0
	r.Load.MoveTo(c)
	return campaign.Close(former)
}

// harm removes or damages, as the variant says, the last by name of the first tiered partition's objects with a suffix.
func (r *round) harm(suffix string) act {
	return func(context.Context) error {
		paths, err := filepath.Glob(filepath.Join(r.bucket(), "segments", "*", "0", "*"+suffix))
		if err != nil || len(paths) == 0 {
			return errors.Join(err, fmt.Errorf("%w: the bucket has no %s", campaign.ErrSetup, suffix))
		}
		path := slices.Max(paths)
		if r.Did = filepath.Base(path); r.variant == removed {
			return os.Remove(path)
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		data[len(data)/2] ^= 1
		return os.WriteFile(path, data, 0o600)
	}
}

// loseManifest harms a manifest that no backup has. All objects are there. The nodes restart, so none remembers it.
func (r *round) loseManifest(ctx context.Context) error {
	return inTurn(ctx, r.backUp, r.work, r.awaitTiered, r.rebooting(r.Cluster.Nodes, r.harm(".manifest")), r.linger)
}

// loseObject harms an object whose segment is still on the disks, and then lets the segment go.
func (r *round) loseObject(ctx context.Context) error {
	alter := func(settings ...string) act {
		return func(ctx context.Context) error {
			return r.must(ctx, append([]string{"config", "set", "--topic", tiered}, settings...)...)
		}
	}
	uploaded := func(ctx context.Context) error {
		_, err := r.awaitTier(ctx, func(p tierstatus.Partition) bool {
			return p.TierEnd == p.LogEnd && p.LocalStart < p.TierEnd
		})
		return err
	}
	return inTurn(ctx, alter("local.retention.ms=86400000", "segment.ms=1000"), r.work, r.rest, uploaded, r.harm(".log"),
		r.perhapsRestart, alter("local.retention.ms=1000"), r.linger)
}

// loseDisk cuts the power. One node's disk is lost, and one machine is late. Of three nodes that is the same one. Of
// five, the late node has the only whole copy that is left of a partition, beside a stale one.
func (r *round) loseDisk(ctx context.Context) error {
	nodes := r.Cluster.Nodes
	lost, late := nodes[r.victim], nodes[r.victim]
	if r.nodes > localcluster.Size {
		stale := nodes[2]
		lost, late = nodes[4], nodes[3]
		err := inTurn(ctx, r.withAdmin(r.placeReplicas), func(ctx context.Context) error { return stale.Stop(ctx) })
		if err != nil {
			return err
		}
	}
	if err := inTurn(ctx, r.work, r.rest); err != nil {
		return err
	}
	early := slices.DeleteFunc(slices.Clone(nodes), func(n *localcluster.Node) bool { return n == lost || n == late })
	if err := errors.Join(r.Cluster.KillAll(), os.RemoveAll(lost.Dir), r.start(early...)); err != nil {
		return err
	}
	// The advice comes once the early nodes have found the others missing.
	err := r.Await(ctx, func() error {
		s, err := r.Cluster.Status(ctx)
		if err == nil && (s.Etcd == nil || len(s.Unhealthy) == 0 || len(commandsIn(fmt.Sprint(s.Problems))) == 0) {
			err = fmt.Errorf("the status advises nothing: %q", s.Problems)
		}
		return err
	})
	if r.Harmed = lost; err != nil {
		return err
	}
	if err := errors.Join(r.linger(ctx), r.start(late)); err != nil || late == lost {
		return err
	}
	return errors.Join(r.linger(ctx), r.start(lost))
}

// placeReplicas gives the lost disk a partition with the early nodes, and one with the late and the stale node.
func (r *round) placeReplicas(ctx context.Context, admin *kadm.Client) error {
	var order kadm.AlterPartitionAssignmentsReq
	order.Assign(workload.Ledger, 0, []int32{1, 2, 5})
	order.Assign(workload.Ledger, 1, []int32{4, 5, 3})
	moved, err := admin.AlterPartitionAssignments(ctx, order)
	if err := errors.Join(err, moved.Error()); err != nil {
		return err
	}
	return r.Await(ctx, func() error {
		moving, err := admin.ListPartitionReassignments(ctx, kadm.TopicsSet{workload.Ledger: {0: {}, 1: {}}})
		if err == nil && len(moving[workload.Ledger]) > 0 {
			err = errors.New("the partitions still move")
		}
		return errors.Join(err, r.Cluster.Healthy(ctx))
	})
}
