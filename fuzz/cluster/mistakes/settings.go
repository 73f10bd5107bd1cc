package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/fuzz/internal/campaign"
	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
)

func (r *round) emptyFile(ctx context.Context) error { return r.wrongFile(ctx, "") }

// shorterFile relies on the last of two lines with one name being the one that counts.
func (r *round) shorterFile(ctx context.Context) error {
	return r.wrongFile(ctx, r.rightSettings()+r.variant+"\n")
}

func writing(text string, nodes []*localcluster.Node) act {
	return func(context.Context) error { return writeSettings(text, nodes...) }
}

// wrongFile runs the chosen nodes with this settings file for over a day, and then puts the right one back.
func (r *round) wrongFile(ctx context.Context, text string) error {
	nodes := r.chosen()
	return inTurn(ctx, r.rebooting(nodes, writing(text, nodes)), r.linger, r.rest, r.perhapsRestart,
		r.passing(day+guardsEnd), r.linger, r.awaitFinding, r.rebooting(nodes, writing(r.rightSettings(), nodes)))
}

// awaitFinding requires that the status shows that something is kept against a node's file.
func (r *round) awaitFinding(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.Patience/4)
	defer cancel()
	return campaign.As(campaign.ErrSilent, r.Await(ctx, func() error {
		s, err := r.Cluster.Status(ctx)
		if err != nil {
			return err
		}
		for _, f := range s.Findings {
			if !f.Resolved {
				return nil
			}
		}
		return fmt.Errorf("a node has the wrong settings file, and the status is %s", s.Health)
	}))
}

// shorterFiles orders a loss. It must take place, which also shows that the round's time ages records, and it must
// touch nothing else.
func (r *round) shorterFiles(ctx context.Context) error {
	for _, topic := range []string{workload.Ledger, tiered} {
		for p := range int32(3) {
			r.Load.Excuse(workload.Range{Topic: topic, Partition: p, Last: math.MaxInt64})
		}
	}
	nodes := r.Cluster.Nodes
	return inTurn(ctx, r.rest, r.rebooting(nodes, writing(r.rightSettings()+"log.retention.ms=3d\n", nodes)), r.linger,
		r.passing(4*day), r.withAdmin(func(ctx context.Context, admin *kadm.Client) error {
			return r.Await(ctx, func() error {
				starts, err := admin.ListStartOffsets(ctx, workload.Ledger)
				if first, _ := starts.Lookup(workload.Ledger, 0); err != nil || first.Offset <= 0 {
					return errors.Join(err, errors.New("the retention that every file names deletes nothing"))
				}
				return nil
			})
		}))
}

// settingClocks gives the chosen nodes' wall clocks this error.
func (r *round) settingClocks(by time.Duration) act {
	return func(context.Context) error {
		for _, n := range r.chosen() {
			r.Note("the clock of node %d is wrong by %v", n.ID, by)
			r.clock.shifts[n.ID] = by
		}
		return r.clock.store()
	}
}

// clockError is the variant as a duration.
func (r *round) clockError() time.Duration {
	days := 40 * day
	if strings.HasPrefix(r.variant, "400") {
		days *= 10
	}
	if strings.HasSuffix(r.variant, "behind") {
		return -days
	}
	return days
}

func (r *round) wrongAtBoot(ctx context.Context) error {
	return inTurn(ctx, r.rebooting(r.chosen(), r.settingClocks(r.clockError())), r.work, r.linger,
		r.settingClocks(0), r.work, r.perhapsRestart)
}

func (r *round) wrongLater(ctx context.Context) error {
	return inTurn(ctx, r.settingClocks(r.clockError()), r.work, r.perhapsRestart, r.linger, r.settingClocks(0), r.work)
}

// The topics of a backfill.
const (
	backfilled       = "history"
	backfilledTiered = "archive"
)

// backfill writes records that are older than the retention. Less than a day passes before they are read.
func (r *round) backfill(ctx context.Context) error {
	topic := backfilled
	if r.variant == tieredTopic {
		topic = backfilledTiered
	}
	if err := r.Load.Backfill(ctx, topic, 400*day); err != nil {
		return err
	}
	return inTurn(ctx, r.linger, r.perhapsRestart, r.passing(20*time.Hour))
}

// withAdmin gives do a stock admin client.
func (r *round) withAdmin(do func(context.Context, *kadm.Client) error) act {
	return func(ctx context.Context) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(r.Cluster.Addrs()...), kgo.DisableClientMetrics())
		if err != nil {
			return err
		}
		defer client.Close()
		return do(ctx, kadm.NewClient(client))
	}
}

// alterConfigs is a tool that knows two of Kafka's settings, and sends the request which resets all others. A
// rejection is as good as a change that harms nothing.
func (r *round) alterConfigs(ctx context.Context) error {
	alter := r.withAdmin(func(ctx context.Context, admin *kadm.Client) error {
		results, err := admin.AlterTopicConfigsState(ctx, []kadm.AlterConfig{
			{Name: "retention.ms", Value: new("-1")}, {Name: "cleanup.policy", Value: new("delete")},
		}, workload.Orders, tiered)
		for _, result := range results {
			r.Note("AlterConfigs of %s: %v %s", result.Name, result.Err, result.ErrMessage)
			err = errors.Join(err, r.obey(ctx, r.Cluster, commandsIn(result.ErrMessage), cautious))
		}
		return err
	})
	return inTurn(ctx, r.work, alter, r.work, r.perhapsRestart)
}

// deleteQueue takes the queue for an abandoned one. It tries several times, since an open claim protects it by chance.
func (r *round) deleteQueue(ctx context.Context) error {
	remove := func(ctx context.Context) error {
		return r.obey(ctx, r.Cluster, []command{{"group", "delete", workload.Queue}}, asPrinted)
	}
	return inTurn(ctx, r.perhapsRestart, r.work, remove, remove, r.work, remove, r.work)
}
