package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"sekali/fuzz/internal/campaign"
	"sekali/fuzz/internal/workload"
	"sekali/internal/cluster/status"
	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
	"sekali/internal/tier/tierstatus"
)

// timers make a daemon's chores come soon, and keep a busy machine from causing faults of its own. They are flags, so
// a mistake in the settings file leaves them alone.
var timers = slices.Concat(workload.Settings, []string{
	"sekali.wal.bytes=4194304", "sekali.zeros.ahead=false",
	"sekali.replica.stall.ms=3000", "sekali.cluster.silence.ms=6000", "sekali.cluster.etcd.heartbeat.ms=100",
	"log.cleaner.dedupe.buffer.size=1MiB", "offsets.retention.check.interval.ms=1000",
	"group.share.min.record.lock.duration.ms=5000", "group.share.record.lock.duration.ms=5000",
	"group.share.delivery.count.limit=10",
	"remote.log.manager.task.interval.ms=500", "sekali.tier.delete.delay.ms=2000",
})

const (
	pace = 400 * time.Millisecond // of the clients; most of a round's CPU time goes by it

	// guardsEnd is the time that passes after a mistake, so that a deletion which was only put off takes place.
	guardsEnd = 2 * time.Hour
	// age is above a mistaken retention, and with all else that passes in a round below that of the right settings.
	age = 8 * day
	// idWindow is how long the right settings keep message ids.
	idWindow = 30 * day
)

// tiered is the workload's topic that goes to the bucket.
const tiered = workload.Transfers

// round is one plan on a cluster of its own.
type round struct {
	*campaign.Round
	plan
	clock    clockFile
	alerts   []alert
	network  localcluster.Network          // of a round that cuts a node off
	admins   map[*localcluster.Node]string // their admin addresses
	logsRead map[string]int                // bytes that the operator has seen, by file
	heeded   map[string]time.Time          // when each advice was last followed
	sites    int                           // clusters and directories that have been made
	restored bool                          // a restored node has taken the cluster's place
	resting  bool                          // no client runs

	// afterwards runs once the operator is done, before anything is read.
	afterwards func()
}

func newRound(played *campaign.Round, p plan, alerts []alert) *round {
	played.Row = row(p.kind, p.nodes)
	return &round{Round: played, plan: p, clock: clockFile{path: filepath.Join(played.Dir, "clock")}, alerts: alerts,
		admins: map[*localcluster.Node]string{}, logsRead: map[string]int{}, heeded: map[string]time.Time{},
		afterwards: func() {}}
}

func (r *round) steps() []campaign.Step {
	return []campaign.Step{
		{Name: "found the cluster", Do: r.found, Failure: campaign.ErrSetup, Waits: 2},
		{Name: "move records to the bucket", Do: r.awaitTiered, Failure: campaign.ErrSetup},
		{Name: "age the records", Do: r.ageRecords, Failure: campaign.ErrSetup},
		{Name: "make the mistake", Do: r.makeMistake, Failure: campaign.ErrStuck, Waits: 3},
		{Name: "follow the advice", Do: r.mend, Failure: campaign.ErrStuck, Waits: 2},
		{Name: "let every replica lead", Do: r.leadInTurn, Failure: campaign.ErrStuck, Waits: 3},
		{Name: "read everything", Do: r.readAll, Failure: campaign.ErrStuck},
		{Name: "write on, and send every id again", Do: r.writeOn, Failure: campaign.ErrStuck},
		{Name: "read everything again", Do: r.Read, Failure: campaign.ErrStuck},
		{Name: "end sound", Do: r.awaitSound, Failure: campaign.ErrStuck},
		{Name: "stop and check", Do: r.Check, Failure: campaign.ErrCheck},
	}
}

func (r *round) bucket() string { return filepath.Join(r.Dir, "bucket") }

func (r *round) tierFlags() []string {
	return []string{"--set", "remote.log.storage.system.enable=true", "--set", "sekali.tier.url=file://" + r.bucket()}
}

// newPath names a directory of the round that does not exist yet.
func (r *round) newPath(name string) string {
	r.sites++
	return filepath.Join(r.Dir, fmt.Sprint(name, "-", r.sites))
}

// rightSettings is the text of the nodes' files before a mistake. Each line but the retention keeps more than its
// default.
func (r *round) rightSettings() string {
	retention := "30d"
	if r.forever {
		retention = "-1"
	}
	return "log.retention.ms=" + retention + "\nlog.cleanup.policy=compact\noffsets.retention.minutes=43200\n" +
		"producer.id.expiration.ms=24d\ntransactional.id.expiration.ms=24d\n"
}

func settingsFile(n *localcluster.Node) string { return n.Dir + ".properties" }

// tune leaves the topics' fate to the nodes' files.
func (r *round) tune(topic string, settings map[string]string) {
	delete(settings, "retention.ms")
	settings["cleanup.policy"] = "delete"
	settings["message.timestamp.after.max.ms"] = fmt.Sprint((1000 * day).Milliseconds()) // for a clock that is behind
	if r.absence != "" {
		settings["segment.ms"] = "1000"
	}
	switch topic {
	case tiered, backfilledTiered:
		maps.Copy(settings, map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1000"})
	case workload.Orders:
		settings["sekali.dedup.window.ms"] = fmt.Sprint(idWindow.Milliseconds())
	case workload.Balances:
		delete(settings, "cleanup.policy")
		settings["retention.ms"] = fmt.Sprint((3 * day).Milliseconds()) // counts only if the policy changes
	case workload.Invoices:
		settings["retention.ms"] = "-1"
	}
}

// launch starts nodes in dir with the round's clock, its timers and an admin port. more gives a node's other flags.
func (r *round) launch(
	ctx context.Context, dir string, nodes int, more func(*localcluster.Node) ([]string, error),
) (*localcluster.Cluster, error) {
	admins, release, err := porttest.Reserve(nodes)
	if err != nil {
		return nil, err
	}
	r.Defer(release)
	settings := timers
	if r.kind.powerCut {
		settings = append(slices.Clone(timers), "sekali.cluster.trust.flushes=never")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	var program localcluster.Program = func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		r.admins[n] = admins[n.ID-1]
		flags, err := more(n)
		if err != nil {
			return nil, err
		}
		command, err := localcluster.Sekali(r.Daemon, settings...).WithAdmin(r.admins[n])(c, n)
		return slices.Concat([]string{"env"}, r.clock.env(n.ID), command, flags), err
	}
	if r.absence == cutOff {
		program = r.network.Connect(program)
		r.Defer(r.network.Close)
	}
	return localcluster.StartNodes(ctx, dir, nodes, program)
}

func (r *round) found(ctx context.Context) (err error) {
	if err := r.clock.store(); err != nil {
		return err
	}
	r.Cluster, err = r.launch(ctx, r.Dir, r.nodes, func(n *localcluster.Node) ([]string, error) {
		return append(r.tierFlags(), "--config", settingsFile(n)), writeSettings(r.rightSettings(), n)
	})
	if err != nil {
		return err
	}
	if r.Load, err = workload.Start(ctx, r.Cluster, workload.Config{Pace: pace, Full: true, Tune: r.tune}); err != nil {
		return err
	}
	return r.Settle(ctx)
}

func writeSettings(text string, nodes ...*localcluster.Node) (err error) {
	for _, n := range nodes {
		err = errors.Join(err, os.WriteFile(settingsFile(n), []byte(text), 0o600))
	}
	return err
}

func (r *round) tierStatus(ctx context.Context) (s tierstatus.Status, _ error) {
	reports, failures, err := r.Cluster.Reports(ctx, status.WithTier)
	if err != nil {
		return s, err
	}
	return *status.MergeTier(reports, failures), nil
}

// awaitTier waits until tiering has no problem, and each partition of the tiered topic is as wanted.
func (r *round) awaitTier(ctx context.Context, wanted func(tierstatus.Partition) bool) (s tierstatus.Status, _ error) {
	err := r.Await(ctx, func() (err error) {
		if s, err = r.tierStatus(ctx); err != nil {
			return err
		}
		s.Partitions = slices.DeleteFunc(s.Partitions, func(p tierstatus.Partition) bool { return p.Topic != tiered })
		for _, p := range s.Partitions {
			if !wanted(p) {
				return fmt.Errorf("the tier has %+v", p)
			}
		}
		if len(s.Problems) > 0 || len(s.Partitions) == 0 {
			return fmt.Errorf("tiering has %d partitions of %s: %q", len(s.Partitions), tiered, s.Problems)
		}
		return nil
	})
	return s, err
}

// awaitTiered rests the clients, and waits until all records of the tiered topic are in the bucket alone.
func (r *round) awaitTiered(ctx context.Context) error {
	if err := r.rest(ctx); err != nil {
		return err
	}
	_, err := r.awaitTier(ctx, func(p tierstatus.Partition) bool { return p.LocalStart == p.LogEnd })
	return err
}

func (r *round) rest(ctx context.Context) error {
	r.resting = true
	return r.Load.Rest(ctx)
}

// work starts the clients unless they run, and waits until each has been served.
func (r *round) work(ctx context.Context) error {
	if r.resting {
		if err := r.Await(ctx, func() error { return r.Load.Resume(ctx) }); err != nil {
			return err
		}
	}
	r.resting = false
	return r.Await(ctx, r.Load.Progress())
}

// pass lets time go by for every process of the round, on the wall clock and the monotonic one.
func (r *round) pass(d time.Duration) error {
	r.Note("%v pass", d)
	r.clock.shifts[0] += d
	return r.clock.store()
}

func (r *round) ageRecords(ctx context.Context) error {
	if !r.kind.aged {
		return nil
	}
	// The clients' work shows that the nodes have seen the new time and are over it.
	return inTurn(ctx, r.passing(age), r.work, r.AwaitHealthy)
}

func (r *round) makeMistake(ctx context.Context) error { return r.kind.make(r, ctx) }

// mend gives the operator the time to put everything right, and then the daemons the time to delete what they will.
func (r *round) mend(ctx context.Context) error {
	defer r.afterwards()
	return inTurn(ctx, r.followUntilSound, r.rest, r.passing(guardsEnd), r.linger, r.followUntilSound)
}

func (r *round) readAll(ctx context.Context) error {
	err := r.Read(ctx)
	r.Verified = err != nil // otherwise more is written
	return err
}

func (r *round) writeOn(ctx context.Context) error { return inTurn(ctx, r.work, r.Load.RepeatIDs) }

// sound is nil if neither the cluster nor its tier reports a problem.
func (r *round) sound(ctx context.Context) error {
	if err := r.Cluster.Healthy(ctx); err != nil {
		return err
	}
	s, err := r.tierStatus(ctx)
	if err == nil && len(s.Problems) > 0 {
		err = fmt.Errorf("tiering has problems: %q", s.Problems)
	}
	return err
}

func (r *round) awaitSound(ctx context.Context) error {
	return r.Await(ctx, func() error { return r.sound(ctx) })
}

// act is a piece of a round.
type act func(context.Context) error

// inTurn ends with the first error.
func inTurn(ctx context.Context, acts ...act) error {
	for _, do := range acts {
		if err := do(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *round) passing(d time.Duration) act { return func(context.Context) error { return r.pass(d) } }

// chosen returns the nodes on which the mistake is made.
func (r *round) chosen() []*localcluster.Node {
	if r.onAll {
		return r.Cluster.Nodes
	}
	return r.Cluster.Nodes[r.victim : r.victim+1]
}

func (r *round) stop(ctx context.Context, nodes ...*localcluster.Node) (err error) {
	for _, n := range nodes {
		if r.Note("node %d ends", n.ID); r.kill {
			err = errors.Join(err, n.Kill())
		} else {
			err = errors.Join(err, n.Stop(ctx))
		}
	}
	return err
}

func (r *round) start(nodes ...*localcluster.Node) (err error) {
	for _, n := range nodes {
		r.Note("node %d starts", n.ID)
		err = errors.Join(err, n.Start())
	}
	return err
}

// rebooting ends the nodes, makes the changes, starts the nodes, and gives them their leaderships back.
func (r *round) rebooting(nodes []*localcluster.Node, changes ...act) act {
	return func(ctx context.Context) error {
		if err := errors.Join(r.stop(ctx, nodes...), inTurn(ctx, changes...), r.start(nodes...)); err != nil {
			return err
		}
		if len(r.Cluster.Nodes) == 1 {
			return r.Cluster.AwaitInSync(ctx)
		}
		return r.Cluster.Rebalance(ctx)
	}
}

// perhapsRestart is the restart that some plans add to their mistake.
func (r *round) perhapsRestart(ctx context.Context) error {
	if !r.restart {
		return nil
	}
	return r.rebooting(r.chosen())(ctx)
}
