package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
)

type queueCmd struct {
	Create   queueCreateCmd   `cmd:"" help:"Create a queue that reads committed records, backs off and has dead letters."`
	List     queueListCmd     `cmd:"" aliases:"ls" help:"List the queues with their depth, workers and losses."`
	Describe queueDescribeCmd `cmd:"" help:"Show the settings of queues, and their records in each partition."`
	Redrive  queueRedriveCmd  `cmd:"" help:"Deliver dead or parked records again; only shows them without --execute."`
	Dismiss  queueDismissCmd  `cmd:"" help:"Resolve dead letters without a redrive; only shows them without --execute."`
	Pause    queuePauseCmd    `cmd:"" help:"Stop the deliveries of queues; workers finish what they have."`
	Resume   queueResumeCmd   `cmd:"" help:"Let paused queues deliver again."`
	Delete   queueDeleteCmd   `cmd:"" aliases:"rm" help:"Delete queues without workers; their topics and settings stay."`
}

type queueCreateCmd struct {
	clientFlags
	changeReport
	Name  string `arg:"" name:"queue"`
	Topic string `name:"topic" short:"t" required:"" help:"The topic whose records it delivers."`

	Backoff    *time.Duration `name:"backoff" placeholder:"5s" help:"${queue_backoff}"`
	BackoffMax *time.Duration `name:"max-backoff" placeholder:"15m" help:"${queue_max_backoff}"`
	Deliveries *int           `name:"deliveries" placeholder:"N" help:"${queue_deliveries}"`

	Ordered     bool `name:"ordered" help:"Deliver a record only when every earlier one with its key is finished."`
	PassLetters bool `name:"pass-letters" help:"${queue_pass_letters}"`

	Letters   *string  `name:"dead-letter-topic" placeholder:"TOPIC" help:"${queue_letters}"`
	FromEnd   bool     `name:"from-end" help:"${queue_from_end}"`
	Set       []string `name:"set" short:"c" sep:"none" placeholder:"NAME=VALUE" help:"${queue_set}"`
	IfMissing bool     `name:"if-not-exists" help:"${queue_if_not_exists}"`
}

func (c *queueCreateCmd) settings() (map[string]string, error) {
	words := c.Set
	set := func(name string, value any) { words = append(words, fmt.Sprintf("%s=%v", name, value)) }

	if c.Backoff != nil {
		set(share.BackoffSetting, c.Backoff.Milliseconds())
	}
	if c.BackoffMax != nil {
		set(share.BackoffMaxSetting, c.BackoffMax.Milliseconds())
	}
	if c.Deliveries != nil {
		set(queueadmin.LimitSetting, *c.Deliveries)
	}
	if c.Letters != nil {
		set(share.DeadTopicSetting, *c.Letters)
	}
	if c.FromEnd {
		set(queueadmin.StartSetting, "latest")
	}

	return pairs(words)
}

// Run creates the queue, and shows its settings, among which may be those of an earlier queue of that name.
func (c *queueCreateCmd) Run(io streams) (err error) {
	defer c.finish(io, &err)

	settings, err := c.settings()
	if err != nil {
		return fmt.Errorf("--set: %w", err)
	}
	settings, err = queueadmin.WithOrder(settings, c.Ordered, c.PassLetters)
	if err != nil {
		return err
	}

	return c.withCaller(func(ctx context.Context, as front.Caller) error {
		switch exists, err := queueadmin.Exists(ctx, as, c.Name); {
		case err != nil:
			return err
		case exists:
			return c.meetExisting(ctx, io, as, settings)
		}

		ensured, err := queueadmin.Ensure(ctx, as, c.Name, c.Topic, settings)
		if err != nil {
			return err
		}

		if !ensured.Created && len(ensured.Shortfalls) > 0 { // a worker has made it this moment
			return c.weaker(ensured)
		}

		printWarnings(io.err, ensured.Warnings())
		c.report(io, c.Name, "created", "created queue %s for topic %s\n", cell(c.Name), cell(c.Topic))
		return c.show(ctx, io, as)
	})
}

func (c *queueCreateCmd) weaker(ensured queueadmin.Ensured) error {
	return fmt.Errorf("queue %s exists and has the settings that you named, but %s", cell(c.Name),
		strings.Join(ensured.Shortfalls, "; and "))
}

// meetExisting is Run for a queue that exists. It succeeds only if that promises all that was asked for.
func (c *queueCreateCmd) meetExisting(ctx context.Context, io streams, as front.Caller, asked map[string]string) error {
	if !c.IfMissing {
		return fmt.Errorf("queue %s exists already; sekali group alter changes its settings, and --if-not-exists "+
			"completes a queue that a worker has made", cell(c.Name))
	}

	own, err := as.GroupSettings(ctx, c.Name)
	if err != nil {
		return err
	}

	if !queueadmin.MadeByWorker(own) {
		differences, err := queueadmin.Compare(ctx, as, c.Name, c.Topic, own, asked)
		if err == nil {
			c.report(io, c.Name, "exists", "%s exists already\n", cell(c.Name))
			printWarnings(io.err, append(differences, queueadmin.OrderWarnings(ctx, as, c.Topic, own)...))
		}
		return err
	}

	// Once the queue is complete its start cannot be told, and a repeat of the command would succeed.
	if err := queueadmin.CheckStart(ctx, as, c.Name, own, asked); err != nil {
		return err
	}

	ensured, err := queueadmin.Ensure(ctx, as, c.Name, c.Topic, asked)
	if err != nil {
		return err
	}
	if len(ensured.Shortfalls) > 0 {
		return c.weaker(ensured)
	}

	c.report(io, c.Name, "exists", "%s exists already\n", cell(c.Name))
	printWarnings(io.err, ensured.Warnings())
	return c.show(ctx, io, as)
}

// show prints the settings that the queue has got, and what could weaken it.
func (c *queueCreateCmd) show(ctx context.Context, io streams, as front.Caller) error {
	settings, err := as.GroupSettings(ctx, c.Name)
	if err != nil {
		return err
	}

	warnOfMissingHold(io, c.Name, settings)
	printWarnings(io.err, queueadmin.OrderWarnings(ctx, as, c.Topic, settings))
	if c.JSON {
		return nil
	}
	return printQueueSettings(io, settings)
}

// warnOfMissingHold is for a new queue, which lacks the setting only if its cluster cannot store that.
func warnOfMissingHold(io streams, queue string, settings map[string]string) {
	if _, has := settings[share.HoldSetting]; has {
		return
	}

	fmt.Fprintf(io.err, "warning: retention can delete the unfinished records of %s, because it waits for a queue only "+
		"from feature level 6 on; once sekali cluster status shows that level, set %s=true and %s with sekali group "+
		"alter\n", cell(queue), share.HoldSetting, share.TopicSetting)
}

type queueDeleteCmd struct {
	clientFlags
	changeReport
	Names     []string `arg:"" name:"queue"`
	IfPresent bool     `name:"if-exists" help:"A queue that does not exist is no error."`
	DryRun    bool     `name:"dry-run" help:"Only show the progress that would be deleted."`
	Force     bool     `name:"force" help:"${queue_delete_force}"`
}

// Run is group delete for queues that have nothing left to do. It asks nothing, since any other needs --force.
func (c *queueDeleteCmd) Run(io streams) error {
	err := c.withCaller(func(ctx context.Context, as front.Caller) (err error) {
		for _, name := range c.Names {
			err = errors.Join(err, c.check(ctx, as, name))
		}
		return err
	})
	if err != nil {
		c.finish(io, &err)
		return err
	}

	return (&groupDeleteCmd{c.clientFlags, c.changeReport, c.Names, c.IfPresent, c.DryRun, question{Yes: true}}).Run(io)
}

func (c *queueDeleteCmd) check(ctx context.Context, as front.Caller, name string) error {
	exists, err := queueadmin.Exists(ctx, as, name)
	if err != nil {
		return err
	}
	if !exists && c.IfPresent {
		return nil
	}

	q, err := queueadmin.Describe(ctx, as, name, 0)
	if err != nil {
		return err
	}

	unfinished := q.Depth != 0 || q.Letters > 0 // an unknown depth is -1, and counts too
	if unfinished && !c.Force {
		return fmt.Errorf("delete %s: its depth is %s, and %s be redriven; a new queue cannot tell those records from "+
			"finished ones; to delete it all the same, add --force", cell(name), known(q.Depth),
			counted(int(q.Letters), "letter can", "letters can"))
	}
	return nil
}

// whyBusy names what keeps a queue from being deleted, and for how long.
func whyBusy(ctx context.Context, cl *kgo.Client, name string) string {
	var q *queueadmin.Queue
	err := asCaller(ctx, cl, func(as front.Caller) (err error) {
		q, err = queueadmin.Describe(ctx, as, name, 0)
		return err
	})

	switch {
	case err != nil:
	case q.Dead > 0:
		return "it has unwritten dead letters; sekali queue describe says what prevents them"
	case q.Claimed > 0:
		return "an open transaction has claimed records; wait until it ends"
	case q.Locked > 0:
		return fmt.Sprintf("it has locked records (%d); stop its workers, and wait for share.record.lock.duration.ms "+
			"(30 s by default)", q.Locked)
	case q.Workers > 0:
		return fmt.Sprintf("it has members or workers (%d); stop them, and wait: each, also over HTTP, counts for up to "+
			"share.session.timeout.ms (45 s by default) after its last request", q.Workers)
	}
	return queueBusy
}
